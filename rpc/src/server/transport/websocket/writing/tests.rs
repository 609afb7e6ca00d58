use super::*;
use tokio::io::AsyncReadExt as _;

/// Like TLS, the outer `BufWriter` keeps what it is given until it is flushed.
#[tokio::test]
async fn every_message_passes_a_buffering_transport_in_one_frame() {
    let (near, mut far) = tokio::io::duplex(1 << 20);
    let (replies, queued_replies) = mpsc::channel(1);
    let (news, queued_news) = mpsc::channel(1);
    let (output, outflow) = (BufWriter::with_capacity(1 << 20, near), Arc::new(Outflow::new(1)));
    let writing = Writing::new(output, queued_replies, queued_news, Arc::default(), outflow);
    let mut writing = Box::pin(writing.run(Duration::from_secs(3_600)));
    let mut sent = async || {
        assert!(futures::poll!(&mut writing).is_pending());
        let mut bytes = Vec::with_capacity(1 << 20);
        assert!(futures::poll!(Box::pin(far.read_buf(&mut bytes))).is_ready());
        bytes
    };
    let large = "1".repeat(0x1_0000);
    assert!(replies.try_send(Reply::Answer(Answer::new(large.clone(), None))).is_ok());
    assert!(sent().await == [b"\x81\x7f\0\0\0\0\0\x01\0\0".as_slice(), large.as_bytes()].concat());
    assert!(replies.try_send(Reply::Pong(b"2".to_vec())).is_ok());
    assert_eq!(sent().await, b"\x8a\x012");
    news.try_send(RawValue::from_string("3".into()).unwrap()).unwrap();
    assert_eq!(sent().await, b"\x81\x013");
}
