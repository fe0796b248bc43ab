//! Macros that check the declaration of a type at compile time.

/// Stands for a value of any type, in code that is compiled but never run.
pub(crate) fn any<T>() -> T {
    unreachable!("declarations are only compiled")
}

/// Checks that a struct has at least these fields.
macro_rules! has_fields {
    ($name:path { $($field:ident: $type:ty),+ $(,)? }) => {
        const _: fn($name) = |value| {
            $(let _: $type = value.$field;)+
        };
    };
}

/// Checks that a struct literal with exactly these fields compiles.
macro_rules! exact_fields {
    ($name:path { $($field:ident: $type:ty),+ $(,)? }) => {
        const _: fn() = || {
            use $name as Struct;
            let _ = Struct { $($field: $crate::declarations::any::<$type>()),+ };
        };
    };
}

/// Checks that an enum has at least these variants, and that each can be built from exactly these fields.
macro_rules! has_variants {
    ($name:path { $($variant:ident $(($($item:ty),+))? $({ $($field:ident: $type:ty),+ })?),+ $(,)? }) => {
        const _: fn() = || {
            use $name as Enum;
            $(let _ = Enum::$variant
                $(($($crate::declarations::any::<$item>()),+))?
                $({ $($field: $crate::declarations::any::<$type>()),+ })?;)+
        };
    };
}

/// Checks the same as `has_variants`, and that a `match` on these variants is exhaustive.
macro_rules! exact_variants {
    ($name:path { $($variant:ident $(($($item:ty),+))? $({ $($field:ident: $type:ty),+ })?),+ $(,)? }) => {
        has_variants! { $name { $($variant $(($($item),+))? $({ $($field: $type),+ })?),+ } }

        const _: fn($name) = |value| {
            use $name as Enum;
            match value {
                $(Enum::$variant { .. } => {})+
            }
        };
    };
}

/// Checks that a type implements these traits.
macro_rules! implements {
    ($name:ty: $($bound:path),+) => {
        const _: fn() = || {
            fn check<T: $($bound +)+>() {}
            check::<$name>();
        };
    };
}
