//! Error codes.

/// The code with which a method fails. Its whole transaction then has no effect, and the receipt shows the code. Codes
/// from 1,000,000 on belong to this crate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Error(pub u32);

impl Error {
    /// The input does not decode as the method's arguments.
    pub const BAD_INPUT: Error = Error(1_000_001);
    /// A stored value does not decode as its type, as after an upgrade without a migration.
    pub const BAD_STATE: Error = Error(1_000_002);
    /// The call has a deposit, but the method is not `payable`.
    pub const NOT_PAYABLE: Error = Error(1_000_003);
}

/// The result of a method.
pub type Result<T = (), E = Error> = core::result::Result<T, E>;

/// Checks a precondition.
///
/// # Errors
/// `error`, unless the condition holds.
pub fn ensure(condition: bool, error: impl Into<Error>) -> Result {
    if condition { Ok(()) } else { Err(error.into()) }
}

/// Declares an enum of error codes that converts into [`Error`]. The [crate's example](crate) has one.
#[macro_export]
macro_rules! errors {
    ($(#[$meta:meta])* $visibility:vis enum $name:ident {
        $($(#[$variant_meta:meta])* $variant:ident = $code:literal),+ $(,)?
    }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[repr(u32)]
        $visibility enum $name {
            $($(#[$variant_meta])* $variant = $code,)+
        }

        impl ::core::convert::From<$name> for $crate::Error {
            fn from(error: $name) -> $crate::Error {
                $crate::Error(error as u32)
            }
        }
    };
}
