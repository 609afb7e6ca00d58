//! Lets mutation tests enable a *mutant*: a deliberate bug that the tests must catch. Before an engine applies a safety
//! rule, it checks whether a mutant of that rule is enabled. A production build has no mutants.

use std::marker::PhantomData;

/// The deliberate bug (mutant) that a mutation test has enabled, if any. The type is zero-sized unless it is compiled
/// for tests or with the feature `planted-faults`.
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
