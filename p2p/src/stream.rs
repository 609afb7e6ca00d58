//! A validator link: the bounded send queues for a peer, the task that writes them to the outbound stream, and the task
//! that reads the inbound stream.

use crate::codec::{LENGTH_BYTES, MAX_FRAME_BYTES, length_prefix, read_message};
use crate::counters::Tally;
use crate::events::EventQueue;
use crate::{Limits, NetworkEvent, Priority};
use futures::io::BufReader;
use futures::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use witan_types::NodeId;

/// Frames are coalesced into writes of about this many bytes, since flushing each frame costs ten times as much. Larger
/// writes would delay votes, because a newly queued vote must wait for the current write to finish.
const WRITE_BYTES: usize = 64 << 10;
/// A frame of at least this many bytes is written directly instead of being copied into the write buffer.
const DIRECT_BYTES: usize = 16 << 10;
/// The buffer of a link's reader, in bytes.
const READ_BYTES: usize = 64 << 10;

/// The maximum number of bytes from one link that may wait for the node to process them. A frame above this limit is
/// admitted once no other frame is waiting. Each link has its own limit, so a peer whose messages are slow to verify
/// delays only itself.
const MAX_UNPROCESSED_BYTES: usize = 256 << 10;
/// The minimum that a frame counts towards [`MAX_UNPROCESSED_BYTES`], however short the frame is.
const MIN_PERMIT_BYTES: usize = 1 << 10;

/// A backpressure permit for one received frame. Until the permit is dropped, the frame counts towards the link's limit
/// on unprocessed bytes.
#[derive(Debug, Default)]
pub struct LinkRoom(Option<(OwnedSemaphorePermit, Instant)>);

impl LinkRoom {
    /// The time since the frame was read from its link.
    pub fn waited(&self) -> Option<Duration> {
        self.0.as_ref().map(|(_, read)| read.elapsed())
    }

    async fn take(room: &Arc<Semaphore>, bytes: usize) -> LinkRoom {
        let taken = u32::try_from(bytes.clamp(MIN_PERMIT_BYTES, MAX_UNPROCESSED_BYTES)).unwrap_or(u32::MAX);
        let read = Instant::now();
        // Acquiring cannot fail, because the semaphore is never closed.
        LinkRoom(Arc::clone(room).acquire_many_owned(taken).await.ok().map(|permit| (permit, read)))
    }
}

/// The outbound frames for one peer, in one lane per priority.
#[derive(Debug)]
pub(crate) struct SendQueue {
    lanes: Mutex<Lanes>,
    filled: Notify,
    frame_bound: usize,
    byte_bound: usize,
}

#[derive(Default, Debug)]
struct Lanes {
    vote: Lane,
    batch: Lane,
    sync: Lane,
}

#[derive(Default, Debug)]
struct Lane {
    frames: VecDeque<Arc<[u8]>>,
    bytes: usize,
}

/// The result of [`SendQueue::push`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Pushed {
    /// Whether the new frame was queued.
    pub(crate) queued: bool,
    /// The number of frames dropped: either the new frame or the older frames that it evicted.
    pub(crate) dropped: usize,
}

impl SendQueue {
    pub(crate) fn new(limits: &Limits) -> SendQueue {
        SendQueue {
            lanes: Mutex::default(),
            filled: Notify::new(),
            frame_bound: limits.queued_frames,
            byte_bound: limits.queued_bytes,
        }
    }

    /// Queues a frame. A full batch or sync lane evicts its oldest frames; a full vote lane refuses the new frame.
    pub(crate) fn push(&self, priority: Priority, frame: Arc<[u8]>) -> Pushed {
        if frame.len() > MAX_FRAME_BYTES || frame.len() > self.byte_bound || self.frame_bound == 0 {
            return Pushed { queued: false, dropped: 1 };
        }
        let mut lanes = self.lock();
        let lane = lanes.lane(priority);
        let mut dropped = 0;
        while lane.frames.len() >= self.frame_bound
            || lane.bytes.saturating_add(frame.len()) > self.byte_bound
        {
            if priority == Priority::Vote {
                return Pushed { queued: false, dropped: 1 };
            }
            lane.pop();
            dropped += 1;
        }
        lane.bytes += frame.len();
        lane.frames.push_back(frame);
        drop(lanes);
        self.filled.notify_one();
        Pushed { queued: true, dropped }
    }

    /// Waits for frames, and takes them in priority order until they reach [`WRITE_BYTES`] or the queue is empty.
    async fn next(&self) -> Vec<Arc<[u8]>> {
        loop {
            let frames = self.take();
            if !frames.is_empty() {
                return frames;
            }
            self.filled.notified().await;
        }
    }

    fn take(&self) -> Vec<Arc<[u8]>> {
        let mut lanes = self.lock();
        let mut frames = Vec::new();
        let mut bytes = 0;
        while bytes < WRITE_BYTES {
            let Some(frame) = lanes.pop() else { break };
            bytes += frame.len() + LENGTH_BYTES;
            frames.push(frame);
        }
        frames
    }

    /// The number of queued frames, and their total size in bytes.
    pub(crate) fn waiting(&self) -> (usize, usize) {
        let lanes = self.lock();
        let lanes = [&lanes.vote, &lanes.batch, &lanes.sync];
        (lanes.iter().map(|lane| lane.frames.len()).sum(), lanes.iter().map(|lane| lane.bytes).sum())
    }

    fn lock(&self) -> MutexGuard<'_, Lanes> {
        self.lanes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Lanes {
    fn lane(&mut self, priority: Priority) -> &mut Lane {
        match priority {
            Priority::Vote => &mut self.vote,
            Priority::Batch => &mut self.batch,
            Priority::Sync => &mut self.sync,
        }
    }

    fn pop(&mut self) -> Option<Arc<[u8]>> {
        self.vote.pop().or_else(|| self.batch.pop()).or_else(|| self.sync.pop())
    }
}

impl Lane {
    fn pop(&mut self) -> Option<Arc<[u8]>> {
        let frame = self.frames.pop_front()?;
        self.bytes -= frame.len();
        Some(frame)
    }
}

/// Writes queued frames until the stream fails, flushing whenever the queue is empty.
pub(crate) async fn write_frames<T>(queue: Arc<SendQueue>, mut stream: T, tally: &Tally) -> io::Error
where
    T: AsyncWrite + Unpin + Send,
{
    let mut buffer = Vec::with_capacity(WRITE_BYTES);
    loop {
        let frames = queue.next().await;
        if let Err(broken) = write_batch(&mut stream, &frames, &mut buffer).await {
            tally.frames_dropped.add(frames.len());
            return broken;
        }
        tally.frames_out.add(frames.len());
        tally.frame_bytes_out.add(frames.iter().map(|frame| frame.len()).sum());
        if queue.waiting().0 == 0
            && let Err(broken) = stream.flush().await
        {
            return broken;
        }
    }
}

async fn write_batch<T>(stream: &mut T, frames: &[Arc<[u8]>], buffer: &mut Vec<u8>) -> io::Result<()>
where
    T: AsyncWrite + Unpin + Send,
{
    buffer.clear();
    for frame in frames {
        buffer.extend_from_slice(&length_prefix(frame.len(), MAX_FRAME_BYTES)?);
        if frame.len() < DIRECT_BYTES {
            buffer.extend_from_slice(frame);
        } else {
            stream.write_all(buffer).await?;
            buffer.clear();
            stream.write_all(frame).await?;
        }
    }
    stream.write_all(buffer).await
}

/// Delivers frames to the node until the stream ends or a frame is oversized. Pauses while the event queue is full or
/// this link has reached [`MAX_UNPROCESSED_BYTES`].
pub(crate) async fn read_frames<T>(from: NodeId, stream: T, events: &EventQueue, tally: &Tally) -> io::Error
where
    T: AsyncRead + Unpin + Send,
{
    let mut stream = BufReader::with_capacity(READ_BYTES, stream);
    let link = Arc::new(Semaphore::new(MAX_UNPROCESSED_BYTES));
    loop {
        let bytes = match read_message(&mut stream, MAX_FRAME_BYTES).await {
            Ok(bytes) => bytes,
            Err(ended) => return ended,
        };
        tally.frames_in.one();
        tally.frame_bytes_in.add(bytes.len());
        let room = LinkRoom::take(&link, bytes.len()).await;
        if !events.push(NetworkEvent::Frame { from, bytes, room }).await {
            return io::ErrorKind::BrokenPipe.into();
        }
    }
}

#[cfg(test)]
mod tests;
