//! Load generator for etcd, comparable with `witan bench --clients`. Each client keeps one put outstanding over gRPC,
//! as etcd's own clients do. The messages are encoded manually and sent directly over HTTP/2, which should use less
//! CPU than etcd's clients and leave more for etcd on a shared machine.
//!
//! With `--reads`, the clients instead read one key linearizably, like `witan bench --workload strict-read`.
//!
//! `cargo run --release -p witan-testnet --example etcd_load -- --clients 256 --for 15 127.0.0.1:2379 ...` prints one
//! JSON document.
#![expect(clippy::print_stdout, reason = "the example prints its results")]

use bytes::{BufMut as _, Bytes, BytesMut};
use h2::client::SendRequest;
use hdrhistogram::Histogram;
use http::Request;
use std::error::Error;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;

type Failure = Box<dyn Error + Send + Sync>;

/// Clients per connection, matching the recommended setting of etcd's load generator.
const CLIENTS_OF_CONNECTION: usize = 10;
/// The number of keys that are written repeatedly, matching `witan bench`.
const KEYS: u64 = 100_000;
/// The key of `--reads`.
const READ_KEY: &[u8] = b"spread/000000";
/// The warm-up before the measurement.
const WARM_UP: Duration = Duration::from_secs(3);
/// The highest latency that the histogram resolves, in microseconds.
const SLOWEST_US: u64 = 60_000_000;

struct Plan {
    clients: usize,
    window: Duration,
    value_bytes: usize,
    reads: bool,
    members: Vec<String>,
}

impl Plan {
    /// Parses `--clients COUNT --for SECONDS --value-size BYTES [--reads] ADDRESS...`.
    fn read() -> Result<Plan, Failure> {
        let mut plan = Plan {
            clients: 256,
            window: Duration::from_secs(15),
            value_bytes: 256,
            reads: false,
            members: Vec::new(),
        };
        let mut words = std::env::args().skip(1);
        while let Some(word) = words.next() {
            let mut number =
                || words.next().ok_or(format!("{word}: no value"))?.parse::<u64>().map_err(Failure::from);
            match word.as_str() {
                "--clients" => plan.clients = usize::try_from(number()?)?.max(1),
                "--for" => plan.window = Duration::from_secs(number()?.max(1)),
                "--value-size" => plan.value_bytes = usize::try_from(number()?)?,
                "--reads" => plan.reads = true,
                address => plan.members.push(address.to_owned()),
            }
        }
        if plan.members.is_empty() {
            return Err("name the members to load, such as 127.0.0.1:2379".into());
        }
        Ok(plan)
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let plan = Plan::read()?;
    let mut connections = Vec::new();
    for member in
        plan.members.iter().cycle().take(plan.clients.div_ceil(CLIENTS_OF_CONNECTION).max(plan.members.len()))
    {
        connections.push((member.clone(), connect(member).await?));
    }
    let (value, reads) = (vec![7; plan.value_bytes], plan.reads);
    if let Some((member, connection)) = connections.first().filter(|_| reads) {
        call(connection, &uri(member, "Put"), request(&[READ_KEY, &value])?).await?;
    }
    let begin = Instant::now() + WARM_UP;
    let end = begin + plan.window;
    let clients: Vec<_> = (0..plan.clients)
        .zip(connections.iter().cycle())
        .map(|(number, (member, connection))| {
            let (uri, value) = (uri(member, if reads { "Range" } else { "Put" }), value.clone());
            let body = move |turn: u64| {
                if reads {
                    return request(&[READ_KEY]);
                }
                // An odd stride makes clients visit all keys.
                request(&[format!("load/{:05}", (number as u64 + turn * 257) % KEYS).as_bytes(), &value])
            };
            let least_bytes = if reads { plan.value_bytes } else { 0 };
            tokio::spawn(call_until(connection.clone(), uri, (body, least_bytes), (begin, end)))
        })
        .collect();
    let mut times = Histogram::<u64>::new_with_max(SLOWEST_US, 3)?;
    for client in clients {
        times.add(client.await??)?;
    }
    let ms = |quantile| Duration::from_micros(times.value_at_quantile(quantile)).as_secs_f64() * 1e3;
    #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
    let per_s = times.len() as f64 / plan.window.as_secs_f64();
    let (count, rate) = if reads { ("reads", "reads_per_s") } else { ("puts", "puts_per_s") };
    let report = serde_json::json!({
        "clients": plan.clients,
        "value_bytes": plan.value_bytes,
        count: times.len(),
        rate: per_s,
        "p50_ms": ms(0.5),
        "p99_ms": ms(0.99),
        "max_ms": Duration::from_micros(times.max()).as_secs_f64() * 1e3,
    });
    println!("{report}");
    Ok(())
}

fn uri(member: &str, method: &str) -> String {
    format!("http://{member}/etcdserverpb.KV/{method}")
}

async fn connect(member: &str) -> Result<SendRequest<Bytes>, Failure> {
    let stream = TcpStream::connect(member).await?;
    stream.set_nodelay(true)?;
    let (requests, connection) = h2::client::handshake(stream).await?;
    tokio::spawn(async move {
        if let Err(error) = connection.await {
            eprintln!("a connection ended: {error}");
        }
    });
    Ok(requests)
}

/// Sends requests sequentially until `end`. Returns the latencies, in microseconds, of those completed from `begin` on.
async fn call_until(
    connection: SendRequest<Bytes>,
    uri: String,
    (body, least_bytes): (impl Fn(u64) -> Result<Bytes, Failure>, usize),
    (begin, end): (Instant, Instant),
) -> Result<Histogram<u64>, Failure> {
    let mut times = Histogram::new_with_max(SLOWEST_US, 3)?;
    for turn in 0_u64.. {
        let sent = Instant::now();
        if sent >= end {
            break;
        }
        let body = body(turn)?;
        if call(&connection, &uri, body).await? < least_bytes {
            return Err("a response is too short to hold the value".into());
        }
        let now = Instant::now();
        if now >= begin && now < end {
            times.saturating_record(u64::try_from((now - sent).as_micros()).unwrap_or(SLOWEST_US));
        }
    }
    Ok(times)
}

/// Encodes `PutRequest { key = 1, value = 2 }` or `RangeRequest { key = 1 }`, which is linearizable by default, after
/// gRPC's five-byte prefix (compression flag and length).
fn request(fields: &[&[u8]]) -> Result<Bytes, Failure> {
    let mut message = BytesMut::new();
    for (field, bytes) in (1_u8..).zip(fields) {
        message.put_u8(field << 3 | 2);
        put_length(&mut message, bytes.len());
        message.put_slice(bytes);
    }
    let mut framed = BytesMut::new();
    framed.put_u8(0);
    framed.put_u32(u32::try_from(message.len())?);
    framed.put_slice(&message);
    Ok(framed.freeze())
}

/// Encodes a length as a protobuf varint: seven bits per byte, least significant first.
fn put_length(message: &mut BytesMut, mut length: usize) {
    while length >= 0x80 {
        message.put_u8(u8::try_from(length & 0x7f).unwrap_or(0) | 0x80);
        length >>= 7;
    }
    message.put_u8(u8::try_from(length).unwrap_or(0));
}

/// Sends a request and reads the whole response, whose end carries the status. Returns the response's size.
async fn call(connection: &SendRequest<Bytes>, uri: &str, body: Bytes) -> Result<usize, Failure> {
    let request =
        Request::post(uri).header("content-type", "application/grpc").header("te", "trailers").body(())?;
    let (response, mut stream) = connection.clone().ready().await?.send_request(request, false)?;
    stream.send_data(body, true)?;
    let response = response.await?;
    let of_headers = response.headers().get("grpc-status").cloned();
    let (mut body, mut size) = (response.into_body(), 0);
    while let Some(data) = body.data().await {
        let read = data?.len();
        size += read;
        body.flow_control().release_capacity(read)?;
    }
    let of_trailers = body.trailers().await?.and_then(|trailers| trailers.get("grpc-status").cloned());
    match of_headers.or(of_trailers) {
        Some(status) if status.as_bytes() == b"0" => Ok(size),
        status => Err(format!("etcd answered with status {status:?}").into()),
    }
}
