//! Recognises the names of months and of the days of the week.
//!
//! Series and baselines leave these words out of their names, so a further word changes names that are stored.

const ENGLISH_MONTHS: &str = "january february march april may june july august september october november december";

/// The months as `date +%B` and `date +%b` write them in German, French, Spanish, Italian, Portuguese and Dutch.
const OTHER_MONTHS: [&str; 12] = [
    "januar janvier janv enero ene gennaio janeiro januari",
    "februar février févr febrero febbraio fevereiro fev februari",
    "märz mär mars marzo março maart mrt",
    "avril avr abril abr aprile",
    "mai mayo maggio maio mei",
    "juni juin junio giugno giu junho",
    "juli juillet juil julio luglio lug julho",
    "août agosto ago augustus",
    "septembre sept septiembre settembre setembro",
    "oktober okt octobre octubre ottobre ott outubro",
    "novembre noviembre novembro",
    "dezember dez décembre déc diciembre dic dicembre dezembro",
];

const ENGLISH_WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";

const OTHER_WEEKDAYS: &str = "tues thurs montag dienstag mittwoch donnerstag freitag samstag sonntag \
    lundi mardi mercredi jeudi vendredi samedi dimanche lunes martes miércoles jueves viernes sábado domingo \
    lunedì martedì mercoledì giovedì venerdì sabato domenica segunda terça quarta quinta sexta \
    maandag dinsdag woensdag donderdag vrijdag zaterdag zondag";

/// The length of an abbreviation such as `Mon` or `Jan`.
const ABBREVIATION_LETTERS: usize = 3;

fn with_abbreviation(name: &str) -> impl Iterator<Item = &str> {
    name.get(..ABBREVIATION_LETTERS).into_iter().chain([name])
}

/// Returns all names of months in lower case, each with the number of its month.
pub fn month_names() -> impl Iterator<Item = (&'static str, u8)> {
    let by_month = ENGLISH_MONTHS.split(' ').zip(OTHER_MONTHS).zip(1..);
    by_month.flat_map(|((english, others), number)| {
        with_abbreviation(english).chain(others.split(' ')).map(move |name| (name, number))
    })
}

/// Returns all names of the days of the week in lower case.
pub fn weekday_names() -> impl Iterator<Item = &'static str> {
    ENGLISH_WEEKDAYS.split(' ').flat_map(with_abbreviation).chain(OTHER_WEEKDAYS.split(' '))
}

/// Whether `word` is a month such as `March` or `mar`, in any case.
pub fn is_english_month(word: &[u8]) -> bool {
    is_name_in(ENGLISH_MONTHS, word)
}

/// Whether `word` is a day of the week such as `Monday` or `mon`, in any case.
pub fn is_english_weekday(word: &[u8]) -> bool {
    is_name_in(ENGLISH_WEEKDAYS, word)
}

fn is_name_in(names: &str, word: &[u8]) -> bool {
    names.split(' ').flat_map(with_abbreviation).any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn english_names_are_complete_or_have_three_letters() {
        assert!(is_english_month(b"September") && is_english_month(b"SEP") && is_english_weekday(b"tue"));
        assert!(!is_english_month(b"sept") && !is_english_month(b"") && !is_english_weekday(b"montag"));
    }

    #[test]
    fn the_lists_have_other_languages_too() {
        let number_of = |word: &str| month_names().find(|(name, _)| *name == word).map(|(_, number)| number);
        assert_eq!(["jan", "märz", "août", "dicembre"].map(number_of), [Some(1), Some(3), Some(8), Some(12)]);
        assert!(weekday_names().any(|name| name == "mercredi"));
    }
}
