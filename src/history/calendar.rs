//! Recognises the names of months and of the days of the week.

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
pub(crate) fn months() -> impl Iterator<Item = (&'static str, u8)> {
    let by_month = ENGLISH_MONTHS.split(' ').zip(OTHER_MONTHS).zip(1..);
    by_month.flat_map(|((english, others), number)| {
        with_abbreviation(english).chain(others.split(' ')).map(move |name| (name, number))
    })
}

/// Returns all names of the days of the week in lower case.
pub(crate) fn weekdays() -> impl Iterator<Item = &'static str> {
    ENGLISH_WEEKDAYS.split(' ').flat_map(with_abbreviation).chain(OTHER_WEEKDAYS.split(' '))
}

pub(crate) fn is_english_month(word: &[u8]) -> bool {
    is_name_in(ENGLISH_MONTHS, word)
}

pub(crate) fn is_english_weekday(word: &[u8]) -> bool {
    is_name_in(ENGLISH_WEEKDAYS, word)
}

fn is_name_in(names: &str, word: &[u8]) -> bool {
    names.split(' ').flat_map(with_abbreviation).any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}
