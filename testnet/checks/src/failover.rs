//! Failover between the nodes of a network, for every client that must outlive a node.

use std::ops::Deref;
use std::time::Duration;
use witan_rpc::{ClientError, RpcError};

/// A list of nodes and the one in use. Calls stay with a node until it fails, then move on round-robin.
#[derive(Debug)]
pub struct Failover<N> {
    nodes: N,
    index: usize,
}

impl<R, N: Deref<Target = [R]>> Failover<N> {
    /// Starts at node `first`, modulo the number of nodes.
    pub fn new(nodes: N, first: usize) -> Failover<N> {
        Failover { index: first.checked_rem(nodes.len()).unwrap_or(0), nodes }
    }

    /// Returns the index of the node in use.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the node in use, or `None` if there are no nodes.
    pub fn node(&self) -> Option<&R> {
        self.nodes.get(self.index)
    }

    /// Moves on to the next node.
    pub fn advance(&mut self) {
        self.index = (self.index + 1) % self.nodes.len().max(1);
    }

    /// Calls each node at most once, starting with the one in use, until a call succeeds.
    ///
    /// # Errors
    /// The last node's failure, or the default value if there are no nodes.
    pub async fn call<'a, T, E: Default, F>(&'a mut self, call: impl Fn(&'a R) -> F) -> Result<T, E>
    where
        R: 'a,
        F: Future<Output = Result<T, E>>,
    {
        let mut last = E::default();
        for node in self.nodes.iter().cycle().skip(self.index).take(self.nodes.len()) {
            match call(node).await {
                Ok(answer) => return Ok(answer),
                Err(error) => last = error,
            }
            self.index = (self.index + 1) % self.nodes.len();
        }
        Err(last)
    }
}

/// Returns the delay that a node suggests, if the error is backpressure: a full mempool or a rate limit.
pub fn retry_after(error: &ClientError) -> Option<Duration> {
    match error.rpc()? {
        RpcError::MempoolFull { retry_after_ms } | RpcError::RateLimited { retry_after_ms } => {
            Some(Duration::from_millis(*retry_after_ms))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_stay_with_the_first_node_that_succeeds() {
        let mut nodes = Failover::new(vec![Err("a"), Ok(1), Ok(2), Err("d")], 7);
        for _ in 0..2 {
            assert_eq!(nodes.call(|node| std::future::ready(*node)).await, Ok(1));
            assert_eq!(nodes.index(), 1);
        }
        assert_eq!(nodes.call(|node| std::future::ready(Err::<(), _>(node.err()))).await, Err(Some("a")));
    }
}
