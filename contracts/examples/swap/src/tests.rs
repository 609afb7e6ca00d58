use super::{CONTRACT, SwapError};
use token::TokenError;
use witan_contract::testing::{Failure, Host};
use witan_contract::{Account, Call, Op};

const MAKER: Account = Account([1; 32]);
const TAKER: Account = Account([2; 32]);

/// The maker has 100 gold and the taker 100 silver. Orders 1 and 2 each give 10 gold for 25 silver.
struct Market {
    host: Host,
    gold: Account,
    silver: Account,
    swap: Account,
}

impl Market {
    fn new() -> Market {
        let mut host = Host::new();
        let [gold, silver] =
            [MAKER, TAKER].map(|owner| host.deploy(owner, token::CONTRACT, &100_u128).unwrap());
        let swap = host.deploy(MAKER, CONTRACT, &()).unwrap();
        host.call(MAKER, gold, "approve", &(swap, 100_u128)).unwrap();
        for id in [1_u64, 2] {
            host.call(MAKER, swap, "offer", &(id, gold, 10_u128, silver, 25_u128)).unwrap();
        }
        Market { host, gold, silver, swap }
    }

    fn legs(&self, id: u64) -> [Op; 3] {
        [
            Call::new(self.gold, "transfer_from", &(MAKER, 10_u128)).into(),
            Call::new(self.swap, "settle", &(self.gold, MAKER, 10_u128, id)).into(),
            Call::new(self.silver, "transfer", &(MAKER, 25_u128)).into(),
        ]
    }

    /// The taker's gold and silver, then the maker's.
    fn balances(&self) -> [[u128; 2]; 2] {
        [TAKER, MAKER]
            .map(|of| [self.gold, self.silver].map(|it| self.host.query(it, "balance", &of).unwrap()))
    }

    #[track_caller]
    fn refuses(&mut self, ops: &[Op], failure: Failure) {
        let before = self.balances();
        assert_eq!(self.host.transact(TAKER, ops), Err(failure));
        assert_eq!(self.balances(), before);
    }
}

#[test]
fn an_order_moves_both_tokens_once() {
    let mut market = Market::new();
    let outcomes = market.host.transact(TAKER, &market.legs(1)).unwrap();
    assert_eq!(outcomes[1].events::<(u8, Account, u64)>(), [(2, MAKER, 1)]);
    assert_eq!(market.balances(), [[10, 75], [90, 25]]);
    market.refuses(&market.legs(1), Failure::at(1, SwapError::NotFound));
}

#[test]
fn the_taker_must_pay_the_maker_the_whole_price() {
    let mut market = Market::new();
    let ([take, settle, _], silver) = (market.legs(1), market.silver);
    market.refuses(&[take.clone(), settle.clone()], Failure::at(1, SwapError::NotPaid));
    let counterfeit = market.host.deploy(TAKER, token::CONTRACT, &100_u128).unwrap();
    for payment in [
        Call::new(silver, "transfer", &(MAKER, 24_u128)),
        Call::new(silver, "transfer", &(TAKER, 25_u128)),
        Call::new(silver, "approve", &(MAKER, 25_u128)),
        Call::new(counterfeit, "transfer", &(MAKER, 25_u128)),
    ] {
        market.refuses(&[take.clone(), settle.clone(), payment.into()], Failure::at(1, SwapError::NotPaid));
    }
    market.host.call(TAKER, silver, "transfer", &(MAKER, 76_u128)).unwrap();
    market.refuses(&market.legs(1), Failure::at(2, TokenError::InsufficientFunds));
}

#[test]
fn one_payment_buys_one_delivery() {
    let mut market = Market::new();
    let (first, second) = (market.legs(1), market.legs(2));
    market.refuses(&[&first[..2], &second].concat(), Failure::at(1, SwapError::NotPaid));
    market.refuses(&[&first[..], &second[..2]].concat(), Failure::at(4, SwapError::NotPaid));
    market.refuses(&[&first[..1], &first].concat(), Failure::at(0, TokenError::NotSettled));
    market.host.transact(TAKER, &[first, second].concat()).unwrap();
    assert_eq!(market.balances(), [[20, 50], [80, 50]]);
}

#[test]
fn the_taker_gets_exactly_what_the_order_gives() {
    let mut market = Market::new();
    let (legs, gold, silver, swap) = (market.legs(1), market.gold, market.silver, market.swap);
    market.refuses(&legs[1..], Failure::at(0, SwapError::NotDelivered));
    market.host.call(TAKER, silver, "transfer", &(MAKER, 10_u128)).unwrap();
    market.host.call(MAKER, silver, "approve", &(swap, 10_u128)).unwrap();
    for (token, amount) in [(gold, 11_u128), (silver, 10)] {
        let take = Call::new(token, "transfer_from", &(MAKER, amount));
        let settle = Call::new(swap, "settle", &(token, MAKER, amount, 1_u64));
        market.refuses(&[take.into(), settle.into(), legs[2].clone()], Failure::at(1, SwapError::WrongTerms));
    }
}

#[test]
fn only_the_maker_cancels_and_a_new_price_fails_an_old_transaction() {
    let mut market = Market::new();
    let (swap, dearer) = (market.swap, (1_u64, market.gold, 10_u128, market.silver, 26_u128));
    assert_eq!(market.host.call(MAKER, swap, "offer", &dearer), Err(SwapError::IdInUse.into()));
    assert_eq!(market.host.call(TAKER, swap, "cancel", &1_u64), Err(SwapError::NotFound.into()));
    market.host.call(MAKER, swap, "cancel", &1_u64).unwrap();
    market.refuses(&market.legs(1), Failure::at(1, SwapError::NotFound));
    market.host.call(MAKER, swap, "offer", &dearer).unwrap();
    market.refuses(&market.legs(1), Failure::at(1, SwapError::NotPaid));
}
