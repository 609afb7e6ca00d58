//! Seeded properties: records in any supported dialect come back identically, and no row goes uncounted.

use super::*;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

type Pairs = Vec<(String, String)>;

/// Text in which separators, quotes, line ends and spaces are frequent.
const TEXT: &str = r#"([,;|\t"\r\n \\{}\[\]#]|[a-c0-2]|\PC){0,12}"#;

fn pairs() -> impl Strategy<Value = Pairs> {
    vec((TEXT.prop_map(|key| format!("p/{key}")), TEXT), 1..12)
}

/// An encoding, and whether the file is compressed.
fn storage() -> impl Strategy<Value = (u8, bool)> {
    (0_u8..4, any::<bool>())
}

fn store(text: &str, (encoding, is_compressed): (u8, bool)) -> Vec<u8> {
    let marked = format!("\u{feff}{text}");
    let bytes = match encoding {
        0 => text.into(),
        1 => marked.into_bytes(),
        2 => utf16(&marked, u16::to_le_bytes),
        _ => utf16(&marked, u16::to_be_bytes),
    };
    if is_compressed { gzip(&bytes) } else { bytes }
}

#[derive(Clone, Debug)]
struct Style {
    delimiter: char,
    line_end: &'static str,
    header: Option<(&'static str, &'static str)>,
    /// Quoting of all fields, reversed columns, a title, trailing separators, empty rows, a final line end.
    features: [bool; 6],
}

fn style() -> impl Strategy<Value = Style> {
    let headers = vec![None, Some(("key", "value")), Some(("KEY", "Value"))];
    (select(vec![',', ';', '\t', '|']), select(vec!["\n", "\r\n", "\r"]), select(headers), any::<[bool; 6]>())
        .prop_map(|(delimiter, line_end, header, features)| Style { delimiter, line_end, header, features })
}

/// Returns the file, and the number of rows in it that are to be skipped.
fn write_csv(pairs: &Pairs, style: &Style) -> (String, u64) {
    let [quotes_all, is_reversed, has_title, has_trailing, has_empty_rows, has_last_end] = style.features;
    let field = |text: &str| match quotes_all || text.contains([style.delimiter, '"', '\r', '\n']) {
        true => format!("\"{}\"", text.replace('"', "\"\"")),
        false => text.to_owned(),
    };
    let row = |key: &str, value: &str| {
        let (first, second) = if is_reversed && style.header.is_some() { (value, key) } else { (key, value) };
        let trailing = has_trailing.then_some(String::new());
        [field(first), field(second)]
            .into_iter()
            .chain(trailing)
            .collect::<Vec<_>>()
            .join(&style.delimiter.to_string())
    };
    let (mut lines, mut skipped) = (Vec::new(), 0);
    if let Some((key, value)) = style.header {
        if has_title {
            lines.extend([row("Spare parts", ""), String::new()]);
            skipped += 1;
        }
        lines.push(row(key, value));
    }
    for (key, value) in pairs {
        lines.push(row(key, value));
        // Tabs alone are a blank line, which is no row.
        if has_empty_rows {
            lines.push(row("", ""));
            skipped += u64::from(style.delimiter != '\t' || quotes_all);
        }
    }
    (lines.join(style.line_end) + if has_last_end { style.line_end } else { "" }, skipped)
}

fn pairs_of(input: &Input) -> Pairs {
    let text = |bytes| String::from_utf8(bytes).unwrap();
    lines_of(input)
        .into_iter()
        .map(Result::unwrap)
        .map(|record| (text(record.key), text(record.value)))
        .collect()
}

/// JSON values with numbers that no float holds, as compact and as spaced text.
fn json_value() -> impl Strategy<Value = (String, String)> {
    let scalar = prop_oneof![
        r"-?(0|[1-9][0-9]{0,30})(\.[0-9]{1,30})?([eE][-+]?[0-9]{1,3})?",
        "true|false|null",
        TEXT.prop_map(|text| serde_json::to_string(&text).unwrap()),
    ];
    scalar.prop_map(|text| (text.clone(), text)).prop_recursive(3, 12, 3, |inner| {
        (vec(inner, 0..3), any::<bool>()).prop_map(|(items, is_object)| {
            let (open, close) = if is_object { ('{', '}') } else { ('[', ']') };
            let name = |index: usize| if is_object { format!("\"f{}\":", 9 - index) } else { String::new() };
            let named = items.iter().enumerate();
            let (compact, spaced): (Vec<_>, Vec<_>) = named
                .map(|(index, (compact, spaced))| {
                    (name(index) + compact, format!("{} {spaced}", name(index)))
                })
                .unzip();
            (format!("{open}{}{close}", compact.join(",")), format!("{open} {}\t{close}", spaced.join(" , ")))
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn csv_with_its_flags_comes_back_identically(pairs in pairs(), style in style(), storage in storage()) {
        let (text, skipped) = write_csv(&pairs, &style);
        let header = if style.header.is_some() { "yes" } else { "no" };
        let command = format!("a.csv --delimiter {} --header {header} --trim no --quote double", style.delimiter);
        let input = open(&command, store(&text, storage)).unwrap();
        prop_assert_eq!((pairs_of(&input), input.survey.skipped_rows()), (pairs, skipped), "{:?}", text);
    }

    #[test]
    fn csv_without_flags_comes_back_identically_or_names_a_flag(pairs in pairs(), style in style(), storage in storage()) {
        let (text, skipped) = write_csv(&pairs, &style);
        match open("a.csv", store(&text, storage)) {
            Ok(input) => prop_assert_eq!((pairs_of(&input), input.survey.skipped_rows()), (pairs, skipped), "{:?}", text),
            // A header settles the separator.
            Err(why) => prop_assert!(why.contains("--trim") || why.contains("--quote double") || style.header.is_none() && why.contains(" --"), "{:?}: {}", text, why),
        }
    }

    #[test]
    fn json_comes_back_identically(
        records in vec((TEXT, json_value()), 1..8),
        form in 0..4,
        line_end in select(vec!["\n", "\r\n", "\r"]),
        storage in storage(),
    ) {
        let inside = if form >= 2 { line_end } else { "" };
        let object = |(key, (_, spaced)): &(String, (String, String))| {
            format!("{{{inside}\"value\": {spaced},{inside}\"key\": {}}}", serde_json::json!(format!("p/{key}")))
        };
        let objects: Vec<String> = records.iter().map(object).collect();
        let text = if form % 2 == 0 { objects.join(line_end) } else { format!("[{}]", objects.join(&format!(",{inside}"))) };
        let stored = |compact: &String| serde_json::from_str(compact).unwrap_or_else(|_| compact.clone());
        let expected: Pairs = records.iter().map(|(key, (compact, _))| (format!("p/{key}"), stored(compact))).collect();
        prop_assert_eq!(pairs_of(&open("-", store(&text, storage)).unwrap()), expected, "{:?}", text);
    }

    #[test]
    fn every_damaged_row_is_counted_and_spares_the_others(damage in vec(0_usize..8, 2..30), is_csv in any::<bool>()) {
        let row = |(index, damage): (usize, &usize)| match (is_csv, damage) {
            (true, 0) => format!("p/{index},\"open"),
            (true, 1) => format!("p/{index},\"x\" y"),
            (true, 2) => format!("p/{index},x,y"),
            (true, _) => format!("p/{index},x"),
            (false, 0) => format!("{{\"key\":\"p/{index}"),
            (false, 1) => format!("{{\"key\":\"p/{index}\",\"value\":NaN}}"),
            (false, 2) => format!("{{\"key\":\"p/{index}\"}}"),
            (false, _) => format!("{{\"key\":\"p/{index}\",\"value\":\"x\"}}"),
        };
        let rows = damage.iter().enumerate().map(row).collect::<Vec<_>>().join("\n");
        let (name, top, reason) = if is_csv { ("a.csv", "key,value", "BAD_CSV") } else { ("a.jsonl", "", "BAD_JSON") };
        let expected = damage.iter().enumerate().map(|(index, damage)| match damage {
            0..3 => format!("{}: {reason}", index + 2),
            _ => format!("p/{index}=x"),
        });
        prop_assert_eq!(outcome(name, format!("{top}\n{rows}")), expected.collect::<Vec<_>>());
    }

    #[test]
    fn any_bytes_are_refused_or_fully_accounted_for(
        bytes in vec(select(b"\"\",,;\t\r\n\n {}[]:\\ak1\xff\0".to_vec()), 0..60),
        name in select(vec!["a.csv", "a.csv --header yes", "a.csv --trim yes", "a.json", "-"]),
    ) {
        if let Ok(input) = open(name, &bytes) {
            let lines: Vec<u64> = lines_of(&input).iter().map(|line| line.as_ref().map_or_else(|bad| bad.line, |good| good.line)).collect();
            prop_assert!(lines.is_sorted());
        }
    }
}
