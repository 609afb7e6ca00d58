//! The typed client of subscriptions, over WebSocket.

use super::bounds::Refused;
use super::raw::{self, Call, Parameters};
use super::transport::Connector;
use super::{Answer, ClientError, ClientOptions, failure};
use crate::error::{ErrorView, RpcError};
use crate::method::Method;
use crate::methods::{GetBlock, GetNodeStatus};
use crate::parameter::{At, IdText, Since, TransactionDetail};
use crate::subscription::Subscription;
use crate::subscriptions::progress::{Interruption, PROGRESS, Progress};
use crate::subscriptions::{
    SubscribeBlocks, SubscribeChanges, SubscribeConsensus, SubscribeState, SubscribeTransactions,
};
use crate::view::{
    BlockNews, Bookmark, ConsensusNews, Generation, Last, Notification, Position, ShardState, StateNews,
    Told, TransactionNews,
};
use jsonrpsee::core::client::{
    ClientT as _, Subscription as Stream, SubscriptionClientT as _, SubscriptionCloseReason,
};
use jsonrpsee::core::traits::ToRpcParams;
use jsonrpsee_ws_client::WsClient;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Slot;
use std::fmt;
use std::sync::Arc;
use tokio::sync::Mutex;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{Account, GroupId, TxId};

/// A client of one node's subscriptions. Clones share its connection, and connect again when it is lost.
#[derive(Clone)]
pub struct Subscriber {
    connector: Arc<Connector>,
    socket: Arc<Mutex<Option<Arc<WsClient>>>>,
}

impl fmt::Debug for Subscriber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "subscriber of {:?}", self.connector.endpoint)
    }
}

/// A subscription that [`Following`] can take up again where it stood.
pub trait Follow: Subscription + Sync {
    /// Of one that reads chains: the group it is bound to, and where it begins.
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)>;

    /// Where its reader stands after these news, if it reads chains.
    fn position(news: &Self::News) -> Option<Position>;

    /// The generation of that position, if the node sent one.
    fn generation(_news: &Self::News) -> Option<Generation> {
        None
    }
}

impl Follow for SubscribeBlocks {
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)> {
        Some((self.group, &mut self.since))
    }

    fn position(news: &BlockNews) -> Option<Position> {
        let BlockNews::Block(followed) = news;
        Some(followed.next)
    }

    fn generation(news: &BlockNews) -> Option<Generation> {
        let BlockNews::Block(followed) = news;
        followed.generation
    }
}

impl Follow for SubscribeTransactions {
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)> {
        self.account.is_some().then_some((self.group, &mut self.since))
    }

    fn position(news: &TransactionNews) -> Option<Position> {
        match news {
            TransactionNews::Tx(transaction) => Some(transaction.next),
            TransactionNews::Status(_) => None,
        }
    }

    fn generation(news: &TransactionNews) -> Option<Generation> {
        match news {
            TransactionNews::Tx(transaction) => transaction.generation,
            TransactionNews::Status(_) => None,
        }
    }
}

impl Follow for SubscribeState {
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)> {
        Some((self.group, &mut self.since))
    }

    fn position(news: &StateNews) -> Option<Position> {
        let StateNews::Change(change) = news;
        Some(change.next)
    }

    fn generation(news: &StateNews) -> Option<Generation> {
        let StateNews::Change(change) = news;
        change.generation
    }
}

impl Follow for SubscribeChanges {
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)> {
        Some((self.group, &mut self.since))
    }

    fn position(news: &StateNews) -> Option<Position> {
        SubscribeState::position(news)
    }

    fn generation(news: &StateNews) -> Option<Generation> {
        SubscribeState::generation(news)
    }
}

impl Follow for SubscribeConsensus {
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)> {
        None
    }

    fn position(_: &ConsensusNews) -> Option<Position> {
        None
    }
}

impl Subscriber {
    /// Connects to the node at `url`, such as `http://127.0.0.1:27000` or `wss://node.example/witan/ws`.
    ///
    /// # Errors
    /// If there is no node at that address, or it asks for a token.
    pub async fn connect(url: &str) -> Answer<Subscriber> {
        Subscriber::connect_with_options(url, &ClientOptions::default()).await
    }

    /// The same with a node that asks for a bearer token (`rpc.auth`), as [`Client::with_token`](super::Client::with_token) does.
    ///
    /// # Errors
    /// If there is no node at that address, it takes another token, or this one can't stand in a header.
    pub async fn connect_with_token(url: &str, token: &str) -> Answer<Subscriber> {
        Subscriber::connect_with_options(url, &ClientOptions::default().token(Some(token))).await
    }

    /// Connects with any of the settings, such as a private CA for wss.
    ///
    /// # Errors
    /// If the URL or the token is invalid, the node cannot be reached, or it refuses the connection.
    pub async fn connect_with_options(url: &str, options: &ClientOptions) -> Answer<Subscriber> {
        Subscriber::open(Connector::new(url, options)?).await
    }

    pub(super) async fn open(connector: Connector) -> Answer<Subscriber> {
        let subscriber = Subscriber { connector: Arc::new(connector), socket: Arc::default() };
        subscriber.socket().await?;
        Ok(subscriber)
    }

    /// The connection, which is made anew if it was lost.
    async fn socket(&self) -> Answer<Arc<WsClient>> {
        let mut socket = self.socket.lock().await;
        if let Some(connected) = socket.as_ref().filter(|socket| socket.is_connected()) {
            return Ok(Arc::clone(connected));
        }
        // Boxed, since the state of a TLS handshake would enlarge the future of every call.
        let connected = Box::pin(self.connector.websocket()).await?;
        Ok(Arc::clone(socket.insert(Arc::new(connected))))
    }

    /// Calls any method of the table over the connection; many calls may wait at once.
    ///
    /// # Errors
    /// The node's error, or why there is no answer.
    pub async fn call<M: Method + Sync>(&self, request: &M) -> Answer<M::Answer> {
        raw::decode::<M>(self.call_raw(M::NAME, Parameters::of(request)?).await)
    }

    fn call_raw(&self, method: &'static str, parameters: Parameters) -> Call<'_> {
        Box::pin(async move {
            let answer = self.socket().await?.request(method, parameters).await;
            answer.map_err(|error| failure::of_call(error, method, &self.connector.endpoint))
        })
    }

    /// Starts any subscription of the table. One that reads chains and names no place begins with the next block.
    ///
    /// # Errors
    /// The node's error, or why there is no answer.
    pub async fn follow<S: Follow>(&self, mut request: S) -> Answer<Following<S>> {
        let positions = match request.chains() {
            Some((group, since)) => self.positions(group, since.take()).await?,
            None => BTreeMap::new(),
        };
        let subscriber = self.clone();
        let mut following =
            Following { subscriber, request, positions, stream: None, seq: 0, is_over: false };
        // The first progress notification gives every position its generation.
        if following.subscribe().await? && following.receive().await?.is_some() {
            let why = "an event came before the first positions".into();
            return Err(ClientError::Answer { method: S::NAME, why });
        }
        Ok(following)
    }

    /// Where to begin in each group. Known before anything was told, so that nothing is left out if the connection is lost.
    async fn positions(
        &self,
        group: Option<GroupId>,
        since: Option<Since>,
    ) -> Answer<BTreeMap<GroupId, Bookmark>> {
        let (covers_all, resumes) = (group.is_none(), since.is_some());
        let given = since.map_or(Some(Vec::new()), |since| since.bookmarks(group)).ok_or_else(|| {
            let expected = "a list of positions, or a height together with `group`";
            ClientError::Rpc(RpcError::parameter("from", expected))
        })?;
        let groups = match group {
            Some(group) => vec![group],
            None => {
                let status = self.call(&GetNodeStatus {}).await?;
                status.groups.into_iter().map(|group| group.group).collect()
            }
        };
        let mut positions: BTreeMap<GroupId, Bookmark> =
            given.into_iter().map(|position| (position.group, position)).collect();
        let first_added = if covers_all && resumes { self.first_added(&groups).await? } else { None };
        for group in groups {
            if let Slot::Vacant(slot) = positions.entry(group) {
                // A shard without a position was added while the client was away.
                let is_unseen = first_added.is_some_and(|first| group >= first);
                slot.insert(if is_unseen {
                    Position { group, height: 1, index: 0 }.into()
                } else {
                    self.next_block(group).await?.into()
                });
            }
        }
        if covers_all && !resumes {
            self.skip_retired(&mut positions).await?;
        }
        Ok(positions)
    }

    /// The error of a subscription whose connection has closed.
    async fn disconnection(&self, method: &'static str) -> ClientError {
        let closed = self.socket.try_lock().ok().and_then(|it| it.clone()).filter(|it| !it.is_connected());
        if let Some(socket) = closed
            && let Some(refused) = Refused::behind(&socket.on_disconnect().await)
        {
            return ClientError::Answer { method, why: refused.to_string() };
        }
        self.connector.endpoint.error("the connection was lost")
    }

    async fn next_block(&self, group: GroupId) -> Answer<Position> {
        let (at, txs) = (Some(At::Latest), Some(TransactionDetail::None));
        let newest = self.call(&GetBlock { group, at, txs, encoding: None }).await?;
        Ok(Position { group, height: newest.height.saturating_add(1), index: 0 })
    }

    /// The lowest ID that genesis lacks, if any of `groups` may be that high. Every genesis has the groups 0 and 1.
    async fn first_added(&self, groups: &[GroupId]) -> Answer<Option<GroupId>> {
        if groups.iter().all(|group| group.0 <= 1) {
            return Ok(None);
        }
        Ok(self.call(&crate::methods::GetGenesis {}).await?.groups.len().try_into().ok().map(GroupId))
    }

    /// Adds the ends of the added shards that have retired, which their former hosts would otherwise replay.
    async fn skip_retired(&self, positions: &mut BTreeMap<GroupId, Bookmark>) -> Answer<()> {
        let shards = match self.call(&crate::methods::ListMoves {}).await {
            Err(ClientError::Rpc(RpcError::Unsupported { .. })) => Vec::new(),
            // A node of an older release.
            Err(ClientError::Other(error))
                if error.code == jsonrpsee::types::error::METHOD_NOT_FOUND_CODE =>
            {
                Vec::new()
            }
            moves => moves?.shards,
        };
        // A leaving shard may retire between two calls, so its stage does not decide.
        let stopped: Vec<GroupId> =
            shards.iter().map(|it| it.group).filter(|it| !positions.contains_key(it)).collect();
        let Some(first_added) = self.first_added(&stopped).await? else { return Ok(()) };
        for group in stopped.into_iter().filter(|group| *group >= first_added) {
            if shards.iter().any(|it| it.group == group && it.stage == ShardState::Retired) {
                positions.insert(group, Position { group, height: 0, index: 0 }.ended().into());
            } else {
                positions.extend(
                    self.next_block_if_hosted(group).await?.map(|next| (group, Bookmark::from(next))),
                );
            }
        }
        Ok(())
    }

    async fn next_block_if_hosted(&self, group: GroupId) -> Answer<Option<Position>> {
        match self.next_block(group).await {
            Err(ClientError::Rpc(RpcError::NotHosted { .. })) => Ok(None),
            next => next.map(Some),
        }
    }

    /// Translates positions for a node of an earlier release, which knows no ends.
    async fn without_ends(&self, positions: Vec<Position>) -> Answer<Vec<Position>> {
        let mut plain = Vec::with_capacity(positions.len());
        for position in positions {
            if !position.is_end() {
                plain.push(position);
            } else if let Some(next) = self.next_block_if_hosted(position.group).await? {
                plain.push(Position { height: next.height.max(position.height), ..next });
            }
        }
        Ok(plain)
    }

    /// Follows the blocks of one group or of all groups of the node. `since` is the first block not seen yet.
    ///
    /// # Errors
    /// As [`Subscriber::follow`].
    pub async fn blocks(
        &self,
        group: Option<GroupId>,
        since: Option<Since>,
    ) -> Answer<Following<SubscribeBlocks>> {
        self.follow(SubscribeBlocks { group, since, txs: None, encoding: None }).await
    }

    /// Follows a transaction until it is over, sealed and applied.
    ///
    /// # Errors
    /// As [`Subscriber::follow`].
    pub async fn transaction(&self, id: TxId) -> Answer<Following<SubscribeTransactions>> {
        let tx_id = Some(IdText(id));
        self.follow(SubscribeTransactions { tx_id, account: None, group: None, since: None, encoding: None })
            .await
    }

    /// Follows the transactions that an account signs or that transfer to it.
    ///
    /// # Errors
    /// As [`Subscriber::follow`].
    pub async fn account(
        &self,
        account: Account,
        since: Option<Since>,
    ) -> Answer<Following<SubscribeTransactions>> {
        let account = Some(IdText(account));
        self.follow(SubscribeTransactions { tx_id: None, account, group: None, since, encoding: None }).await
    }

    /// Follows the keys that start with `prefix`.
    ///
    /// # Errors
    /// As [`Subscriber::follow`].
    pub async fn state(&self, prefix: &[u8], since: Option<Since>) -> Answer<Following<SubscribeState>> {
        let prefix = crate::encoding::write_hex(prefix);
        self.follow(SubscribeState { prefix, group: None, since, encoding: None }).await
    }

    /// Follows how consensus stands in one group or in all groups of the node.
    ///
    /// # Errors
    /// As [`Subscriber::follow`].
    pub async fn consensus(&self, group: Option<GroupId>) -> Answer<Following<SubscribeConsensus>> {
        self.follow(SubscribeConsensus { group }).await
    }
}

/// A request, with the parameter that asks for progress notifications.
#[derive(Serialize)]
struct Request<'a, S> {
    #[serde(flatten)]
    request: &'a S,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    progress: bool,
}

impl<S: Serialize> ToRpcParams for Request<'_, S> {
    fn to_rpc_params(self) -> Result<Option<Box<RawValue>>, serde_json::Error> {
        to_raw_value(&self).map(Some)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Item<T> {
    Event(T),
    Progress(Progress),
    Interruption(Interruption),
}

/// A subscription, with the place where it stands.
pub struct Following<S: Subscription> {
    subscriber: Subscriber,
    request: S,
    positions: BTreeMap<GroupId, Bookmark>,
    stream: Option<Stream<Box<RawValue>>>,
    /// The number of the newest notification of `stream`.
    seq: u64,
    is_over: bool,
}

impl<S: Subscription + fmt::Debug> fmt::Debug for Following<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Following")
            .field("request", &self.request)
            .field("positions", &self.positions)
            .finish()
    }
}

impl<S: Follow> Following<S> {
    /// The next news; none once the node has told everything. One that fell behind goes on where it stood. May be dropped
    /// while it waits.
    ///
    /// # Errors
    /// The node's error, or the loss of the connection. Called again after that, it connects again and goes on where it
    /// stood: each of the news of chains is given once, and none is left out. [`RpcError::Abandoned`] is final: subscribe
    /// anew, and read the state again.
    pub async fn next(&mut self) -> Answer<Option<S::News>> {
        loop {
            if self.is_over {
                return Ok(None);
            }
            if self.stream.is_none() {
                self.subscribe().await?;
            }
            if let Some(news) = self.receive().await? {
                return Ok(Some(news));
            }
        }
    }

    /// The value for [`Since::Bookmarks`] that resumes after the events returned so far. While [`Following::next`] waits,
    /// the bookmarks also advance over blocks without events.
    pub fn bookmarks(&self) -> Vec<Bookmark> {
        self.positions.values().copied().collect()
    }

    /// Like [`Following::bookmarks`], but a subscription that resumes from these does not detect a recovery in between.
    pub fn positions(&self) -> Vec<Position> {
        self.positions.values().map(Bookmark::position).collect()
    }

    /// Handles one notification, and returns it if it is an event.
    async fn receive(&mut self) -> Answer<Option<S::News>> {
        let Some(stream) = &mut self.stream else { return Ok(None) };
        let parse = |json: Box<RawValue>| serde_json::from_str(json.get());
        match stream.next().await.map(|json| json.and_then(parse)) {
            Some(Ok(notification)) => self.take(notification),
            Some(Err(error)) => {
                self.stream = None;
                Err(raw::invalid(S::NAME, &error))
            }
            None => match self.stream.take().and_then(|stream| stream.close_reason()) {
                Some(SubscriptionCloseReason::Lagged) => Ok(None),
                _ => Err(self.subscriber.disconnection(S::NAME).await),
            },
        }
    }

    fn take(&mut self, notification: Notification<Item<S::News>>) -> Answer<Option<S::News>> {
        let Notification { seq, told } = notification;
        if seq != self.seq.saturating_add(1) {
            // A full buffer drops notifications, and takes later ones until the unsubscription is through.
            let reason = self.stream.take().and_then(|stream| stream.close_reason());
            if matches!(reason, Some(SubscriptionCloseReason::Lagged)) {
                return Ok(None);
            }
            let why = format!("notification {seq} came after {}", self.seq);
            return Err(ClientError::Answer { method: S::NAME, why });
        }
        self.seq = seq;
        match told {
            Told::News(Item::Progress(Progress::Progress { positions })) => {
                self.advance(positions);
                Ok(None)
            }
            Told::News(Item::Event(news)) => {
                if let Some(position) = S::position(&news) {
                    self.positions.insert(position.group, Bookmark::new(position, S::generation(&news)));
                }
                Ok(Some(news))
            }
            Told::News(Item::Interruption(Interruption::Lagged { resume_from, .. })) => {
                self.interrupt(resume_from, None)
            }
            Told::News(Item::Interruption(Interruption::Error { error, resume_from })) => {
                self.interrupt(resume_from, Some(error))
            }
            Told::Last(Last::Lagged { resume_from, .. }) => self.interrupt(resume_from, None),
            Told::Last(Last::Error { error, resume_from }) => self.interrupt(resume_from, Some(error)),
            Told::Last(Last::End) => {
                (self.stream, self.is_over) = (None, true);
                Ok(None)
            }
        }
    }

    fn interrupt(
        &mut self,
        resume_from: Vec<impl Into<Bookmark>>,
        error: Option<ErrorView>,
    ) -> Answer<Option<S::News>> {
        self.stream = None;
        self.advance(resume_from.into_iter().map(Into::into).collect());
        error.map_or(Ok(None), |error| Err(error.into()))
    }

    /// Adopts the node's positions. Ends stay, because a node of an earlier release does not repeat them.
    fn advance(&mut self, positions: Vec<Bookmark>) {
        let is_end = |it: &Bookmark| it.position().is_end();
        for position in positions.into_iter().filter(|it| (it.group.0 as usize) < MAX_GROUP_IDS) {
            if is_end(&position) || !self.positions.get(&position.group).is_some_and(is_end) {
                self.positions.insert(position.group, position);
            }
        }
    }

    /// Returns whether the node sends progress notifications.
    async fn subscribe(&mut self) -> Answer<bool> {
        let (bookmarks, has_positions) = (self.bookmarks(), self.request.chains().is_some());
        match self.subscribe_from(Since::Bookmarks(bookmarks), has_positions).await {
            Err(ClientError::Rpc(RpcError::BadParameter { parameter, .. })) if parameter == PROGRESS => {
                let positions = self.positions();
                let positions = self.subscriber.without_ends(positions).await?;
                self.subscribe_from(Since::Positions(positions), false).await.map(|()| false)
            }
            subscribed => subscribed.map(|()| has_positions),
        }
    }

    async fn subscribe_from(&mut self, from: Since, progress: bool) -> Answer<()> {
        if let Some((_, since)) = self.request.chains() {
            *since = Some(from);
        }
        let socket = self.subscriber.socket().await?;
        let stream =
            socket.subscribe(S::NAME, Request { request: &self.request, progress }, S::UNSUBSCRIBE).await;
        let endpoint = &self.subscriber.connector.endpoint;
        self.stream = Some(stream.map_err(|error| failure::of_call(error, S::NAME, endpoint))?);
        self.seq = 0;
        Ok(())
    }
}
