use super::*;
use crate::command_line::Cli;
use serde_json::json;

fn encoded(args: &[&str]) -> Result<Vec<u8>, String> {
    let context = Context::new(Cli::read(["witan", "status"].map(Into::into)).unwrap().global);
    let args: Vec<String> = args.iter().map(ToString::to_string).collect();
    encode(&args, &context).map_err(|error| error.to_string())
}

#[test]
fn typed_values_are_borsh_and_decode_again() {
    let account = Account(PublicKey([7; 32]));
    let args = [
        "u16:258",
        "i8:-1",
        "bool:true",
        "string:a:b",
        "bytes:0xff",
        &format!("account:{account}"),
        "raw:0102",
    ];
    let bytes = encoded(&args).unwrap();
    assert_eq!(hex::encode(&bytes), format!("0201ff0103000000613a6201000000ff{}0102", "07".repeat(32)));
    let types = [Type::U16, Type::I8, Type::Bool, Type::String, Type::Bytes, Type::Account, Type::Raw];
    assert_eq!(
        decode(&types, &bytes),
        Ok(json!(["258", "-1", true, "a:b", "0xff", account.to_string(), "0x0102"]))
    );
    assert_eq!(decode(&[Type::U128], &[0xff; 16]), Ok(json!(u128::MAX.to_string())));
}

#[test]
fn a_wrong_argument_names_what_is_expected() {
    for (argument, expected) in [
        ("5", "expected TYPE:VALUE, where TYPE is one of u8,"),
        ("float:5", "expected TYPE:VALUE"),
        ("u8:256", "a whole number from 0 to 255"),
        ("u64:-1", "a whole number from 0 to"),
        ("bool:1", "true or false"),
        ("bytes:abc", "hex digits"),
    ] {
        let error = encoded(&[argument]).unwrap_err();
        assert!(error.contains(argument) && error.contains(expected), "{error}");
    }
}

#[test]
fn output_of_another_shape_does_not_decode() {
    assert_eq!(decode(&[Type::U8], &[1, 2]), Err("0x0102 does not decode as u8".into()));
    for (kind, bytes) in [
        (Type::U16, &[1][..]),
        (Type::Bool, &[2]),
        (Type::Bytes, &[0xff; 5]),
        (Type::String, &[1, 0, 0, 0, 0xff]),
    ] {
        assert!(decode(&[kind], bytes).is_err(), "{kind:?}");
    }
}

#[test]
fn a_contract_cannot_send_control_characters_to_the_terminal() {
    assert_eq!(show(&json!(["\u{1b}[2J\n", false])), "\\u{1b}[2J\\n, false");
}
