//! Checks the schedule of a CronJob, so that an invalid one is reported here and not by the cluster.

const MONTHS: [&str; 12] = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// The valid values of one field of a schedule.
struct Field {
    low: usize,
    high: usize,
    /// The names that can replace the numbers, starting with the one for `low`.
    names: &'static [&'static str],
}

/// The fields of a schedule: minute, hour, day of the month, month and day of the week.
const FIELDS: [Field; 5] = [
    Field { low: 0, high: 59, names: &[] },
    Field { low: 0, high: 23, names: &[] },
    Field { low: 1, high: 31, names: &[] },
    Field { low: 1, high: 12, names: &MONTHS },
    Field { low: 0, high: 6, names: &DAYS },
];

/// The shorthands that can replace a whole schedule.
const NAMES: [&str; 7] = ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"];

/// Returns the schedule if Kubernetes accepts it.
pub(super) fn checked(typed: &str) -> Result<String, String> {
    let fields: Vec<&str> = typed.split_whitespace().collect();
    let is_valid = fields.len() == FIELDS.len()
        && fields.iter().zip(FIELDS).all(|(text, field)| text.split(',').all(|part| is_valid_part(part, &field)));
    if is_valid || NAMES.contains(&typed) {
        return Ok(typed.to_owned());
    }
    Err("give minute, hour, day, month and day of the week, such as \"17 2 * * *\" for 02:17 each night".to_owned())
}

/// Whether `part` is a number, a range or a star, with or without a step.
fn is_valid_part(part: &str, field: &Field) -> bool {
    let Field { low, high, names } = *field;
    let number = |text: &str| {
        let named = names.iter().position(|name| name.eq_ignore_ascii_case(text)).map(|at| at + low);
        named.or_else(|| text.parse().ok()).filter(|number| (low..=high).contains(number))
    };
    let (range, step) = part.split_once('/').unwrap_or((part, "1"));
    let is_range = match range.split_once('-') {
        Some((first, last)) => number(first).zip(number(last)).is_some_and(|(first, last)| first <= last),
        None => range == "*" || number(range).is_some(),
    };
    is_range && step.parse().is_ok_and(|step: usize| step > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedules_have_five_valid_fields() {
        for typed in ["17 2 * * *", "*/15 0-6/2 1,15 JAN-mar sun", "@daily", "0 0 31 12 6"] {
            assert_eq!(checked(typed).as_deref(), Ok(typed));
        }
        for typed in [
            "",
            "nonsense",
            "17 2 * *",
            "60 2 * * *",
            "1 24 * * *",
            "* * 0 * *",
            "* * * 13 *",
            "* * * * 7",
            "*/0 * * * *",
            "5-2 * * * *",
            "1, * * * *",
        ] {
            assert!(checked(typed).is_err(), "{typed}");
        }
    }
}
