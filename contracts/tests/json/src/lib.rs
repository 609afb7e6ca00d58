//! Sums a JSON array of numbers.

use witan_contract::{Raw, Result, errors, export};

errors! {
    pub enum JsonError {
        NotNumbers = 1,
    }
}

export!(sum);

/// The sum is a float, such as `3.0`, or `null` if it overflows.
fn sum(Raw(input): Raw) -> Result<Raw> {
    let numbers: Vec<f64> = serde_json::from_slice(&input).map_err(|_| JsonError::NotNumbers)?;
    let sum = numbers.iter().fold(0.0, |sum, number| sum + number);
    Ok(Raw(serde_json::json!(sum).to_string().into_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_contract::{Account, testing::Host};

    #[test]
    fn it_sums_numbers_and_rejects_other_input() {
        let mut host = Host::new();
        let json = host.deploy(Account([1; 32]), CONTRACT, &()).unwrap();
        let sum = |text: &str| host.query(json, "sum", &Raw(text.into()));
        assert_eq!(sum("[1, 2.5, -1e2]"), Ok(Raw("-96.5".into())));
        assert_eq!(sum("[]"), Ok(Raw("0.0".into())));
        assert_eq!(sum(r#"[1, "2"]"#), Err(JsonError::NotNumbers.into()));
    }
}
