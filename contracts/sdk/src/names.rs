//! Compile-time checks of methods' names. Only [`export!`](crate::export!) uses them.

const MAX_BYTES: usize = 64;

/// The math functions of `compiler_builtins`, each with a variant for every one of [`FLOAT_SUFFIXES`].
const MATH: &[&str] = &[
    "acos",
    "acosh",
    "asin",
    "asinh",
    "atan",
    "atan2",
    "atanh",
    "cbrt",
    "ceil",
    "copysign",
    "cos",
    "cosh",
    "erf",
    "erfc",
    "exp",
    "exp2",
    "expm1",
    "fabs",
    "fdim",
    "floor",
    "fma",
    "fmax",
    "fmaximum",
    "fmaximum_num",
    "fmin",
    "fminimum",
    "fminimum_num",
    "fmod",
    "hypot",
    "ldexp",
    "log",
    "log10",
    "log1p",
    "log2",
    "pow",
    "rint",
    "round",
    "roundeven",
    "sin",
    "sinh",
    "sqrt",
    "tan",
    "tanh",
    "tgamma",
    "trunc",
];
const FLOAT_SUFFIXES: &[&str] = &["", "f", "f16", "f128"];
/// Its other functions, and the module's own export.
const OTHERS: &[&str] =
    &["bcmp", "lgamma_r", "lgammaf_r", "memcmp", "memcpy", "memmove", "memory", "memset", "strlen"];

/// Whether the ledger can run an export with this name.
pub const fn is_callable(name: &str) -> bool {
    let mut rest = name.as_bytes();
    if let [b'_', ..] = rest {
        return matches!(rest, b"_init" | b"_migrate");
    }
    while let [b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_', tail @ ..] = rest {
        rest = tail;
    }
    rest.is_empty() && name.len() <= MAX_BYTES
}

/// Whether the toolchain defines this symbol. An export's name is its symbol too, and silently overrides a weak one.
pub const fn is_linked(name: &str) -> bool {
    let mut stems = MATH;
    while let [stem, others @ ..] = stems {
        if let Some(suffix) = strip_prefix(name.as_bytes(), stem.as_bytes())
            && contains(FLOAT_SUFFIXES, suffix)
        {
            return true;
        }
        stems = others;
    }
    contains(OTHERS, name.as_bytes())
}

const fn contains(mut names: &[&str], name: &[u8]) -> bool {
    while let [first, others @ ..] = names {
        if let Some([]) = strip_prefix(name, first.as_bytes()) {
            return true;
        }
        names = others;
    }
    false
}

/// The slice's own method is not `const`.
const fn strip_prefix<'a>(bytes: &'a [u8], prefix: &[u8]) -> Option<&'a [u8]> {
    match (bytes, prefix) {
        (_, []) => Some(bytes),
        ([byte, bytes @ ..], [expected, prefix @ ..]) if *byte == *expected => strip_prefix(bytes, prefix),
        _ => None,
    }
}
