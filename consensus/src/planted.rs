//! The hook for mutation tests. Engines consult it before their safety rules. A production build has no mutants.

use std::marker::PhantomData;

/// The enabled mutant, if any. The type is zero-sized except in tests and with the feature `planted-faults`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Planted<F> {
    #[cfg(any(test, feature = "planted-faults"))]
    fault: Option<F>,
    of: PhantomData<F>,
}

impl<F: Copy + PartialEq> Planted<F> {
    /// Enables no mutant.
    pub(crate) fn none() -> Planted<F> {
        Planted {
            #[cfg(any(test, feature = "planted-faults"))]
            fault: None,
            of: PhantomData,
        }
    }

    /// Enables the mutant `fault`.
    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn one(fault: F) -> Planted<F> {
        Planted { fault: Some(fault), of: PhantomData }
    }

    /// Whether the mutant `fault` is enabled.
    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn is(&self, fault: F) -> bool {
        self.fault == Some(fault)
    }

    /// Always false: this build has no mutants.
    #[cfg(not(any(test, feature = "planted-faults")))]
    pub(crate) fn is(&self, _fault: F) -> bool {
        false
    }
}
