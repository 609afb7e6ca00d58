use super::*;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

/// Timeout that only a failing test reaches.
const DEADLINE: Duration = Duration::from_secs(60);

/// An output that shows each write to the test and then blocks for its result. Without a test to ask, it accepts everything.
struct Scripted {
    shown: Sender<String>,
    results: Receiver<io::Result<usize>>,
}

impl Write for Scripted {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.shown.send(String::from_utf8(bytes.to_vec()).unwrap()).unwrap();
        self.results.recv().unwrap_or(Ok(bytes.len()))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A queue with its writer, the writes it attempts, and the channel for their results.
fn start(max_bytes: usize) -> (Arc<LineQueue>, Receiver<String>, Sender<io::Result<usize>>) {
    let queue = Arc::new(LineQueue::new(max_bytes));
    let ((shown, writes), (answer, results)) = (channel(), channel());
    let writer = Arc::clone(&queue);
    std::thread::spawn(move || {
        writer.write_to(Scripted { shown, results }, |lost| writer.push(format!("-{lost}").as_bytes()))
    });
    (queue, writes, answer)
}

#[test]
fn a_blocked_output_drops_the_oldest_lines_and_reports_the_loss() {
    let (queue, writes, results) = start(14);
    queue.push(b"first");
    assert_eq!(writes.recv_timeout(DEADLINE).unwrap(), "first");
    for number in 100..200 {
        queue.push(format!("n={number}").as_bytes());
    }
    queue.push(b"larger than the queue");
    assert_eq!((queue.dropped(), queue.state().bytes), (99, 10));
    assert!(!queue.flush(Duration::from_millis(1)), "a flush gives up");
    drop(results);
    assert!(queue.flush(DEADLINE));
    assert_eq!(writes.try_iter().collect::<Vec<_>>(), ["n=198", "n=199", "-99"]);
}

#[test]
fn failed_writes_are_counted_and_reported_after_the_next_success() {
    let (queue, writes, results) = start(100);
    for line in ["a", "b"] {
        results.send(Err(ErrorKind::StorageFull.into())).unwrap();
        queue.push(line.as_bytes());
    }
    assert!(queue.flush(DEADLINE));
    assert_eq!(queue.dropped(), 2);
    drop(results);
    queue.push(b"c");
    assert!(queue.flush(DEADLINE));
    assert_eq!(writes.try_iter().collect::<Vec<_>>(), ["a", "b", "c", "-2"]);
}

#[test]
fn a_line_is_completed_on_a_non_blocking_output() {
    let (queue, writes, results) = start(100);
    results.send(Ok(2)).unwrap();
    results.send(Err(ErrorKind::WouldBlock.into())).unwrap();
    drop(results);
    queue.push(b"abcd");
    assert!(queue.flush(DEADLINE));
    assert_eq!(writes.try_iter().collect::<Vec<_>>(), ["abcd", "cd", "cd"]);
    assert_eq!(queue.dropped(), 0);
}
