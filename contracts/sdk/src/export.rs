//! Turns functions into methods. Only [`export!`](crate::export!) uses these items.

use crate::codec::{decode, encode};
use crate::{Error, Result, env, sys};
use borsh::{BorshDeserialize, BorshSerialize};

/// Exports functions as the contract's methods. Use it once in a contract.
///
/// Each function takes up to eight borsh values, which the input holds in order, and returns a [`Result`] of one, which
/// becomes the output. [`Raw`](crate::Raw) passes other encodings through. A method refuses deposits unless it is marked
/// `payable`. `_init` runs on deploy and `_migrate` on upgrade; both are optional.
///
/// A name has at most 64 ASCII letters, digits and underscores, and only the two hooks start with an underscore. Names from
/// C's math and memory functions do not compile, because the linker would call the method in their place:
///
/// ```compile_fail,E0080
/// fn round() -> witan_contract::Result {
///     Ok(())
/// }
///
/// witan_contract::export!(round);
/// # fn main() {}
/// ```
///
/// Outside WebAssembly, it defines the constant `CONTRACT` for [`testing::Host`](crate::testing::Host).
///
/// ```
/// use witan_contract::{Item, Result, env, export};
///
/// const GOAL: Item<u128> = Item::new(b"g");
///
/// fn _init(goal: u128) -> Result {
///     GOAL.set(&goal);
///     Ok(())
/// }
///
/// fn donate() -> Result<u128> {
///     let missing = GOAL.get().unwrap_or(0).saturating_sub(env::deposit());
///     GOAL.set(&missing);
///     Ok(missing)
/// }
///
/// export!(_init, donate: payable);
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! export {
    (@is_payable) => { false };
    (@is_payable payable) => { true };
    ($($method:ident $(: $payable:ident)?),+ $(,)?) => {
        $(
            const _: () = {
                assert!(
                    $crate::names::is_callable(stringify!($method)),
                    concat!(
                        "rename `", stringify!($method), "`: a method's name has at most 64 ASCII letters, digits and ",
                        "underscores, and only `_init` and `_migrate` start with an underscore",
                    ),
                );
                assert!(
                    !$crate::names::is_linked(stringify!($method)),
                    concat!("rename `", stringify!($method), "`: it would replace the compiler's function of that name"),
                );
            };

            #[cfg(target_arch = "wasm32")]
            const _: () = {
                #[unsafe(export_name = stringify!($method))]
                extern "C" fn __witan_method() {
                    $crate::export::run($method, $crate::export!(@is_payable $($payable)?));
                }
            };
        )+

        /// This contract's methods, for the test host.
        #[cfg(not(target_arch = "wasm32"))]
        pub const CONTRACT: $crate::testing::Code = $crate::testing::Code(&[$(
            (stringify!($method), || $crate::export::run($method, $crate::export!(@is_payable $($payable)?))),
        )+]);
    };
}

/// A function that takes the members of the tuple `Arguments`.
#[diagnostic::on_unimplemented(
    message = "this function cannot be a contract's method",
    note = "a method takes up to eight `BorshDeserialize` values, and returns a `Result` of a `BorshSerialize` value"
)]
pub trait Method<Arguments> {
    /// The value of a success.
    type Output: BorshSerialize;

    /// Calls the function.
    fn apply(self, arguments: Arguments) -> Result<Self::Output>;
}

macro_rules! methods {
    ($(($($argument:ident $type:ident)*))+) => {$(
        impl<Function, Output, Failure, $($type),*> Method<($($type,)*)> for Function
        where
            Function: FnOnce($($type),*) -> Result<Output, Failure>,
            Output: BorshSerialize,
            Failure: Into<Error>,
        {
            type Output = Output;

            fn apply(self, ($($argument,)*): ($($type,)*)) -> Result<Output> {
                self($($argument),*).map_err(Into::into)
            }
        }
    )+};
}

methods! {
    ()
    (a A)
    (a A b B)
    (a A b B c C)
    (a A b B c C d D)
    (a A b B c C d D e E)
    (a A b B c C d D e E f F)
    (a A b B c C d D e E f F g G)
    (a A b B c C d D e E f F g G h H)
}

/// Runs a method on the call's input.
pub fn run<Arguments: BorshDeserialize>(method: impl Method<Arguments>, is_payable: bool) {
    // The contract would keep the deposit without a record of its owner.
    if !is_payable && env::deposit() != 0 {
        env::fail(Error::NOT_PAYABLE);
    }
    let arguments = decode(&sys::input()).unwrap_or_else(|| env::fail(Error::BAD_INPUT));
    let output = encode(&method.apply(arguments).unwrap_or_else(|error| env::fail(error)));
    if !output.is_empty() {
        sys::output(&output);
    }
}
