//! CSV files as spreadsheets and scripts write them.

use super::*;
use crate::commands::import::records::MAX_RECORD_BYTES;

#[test]
fn common_layouts_are_read_without_flags() {
    for file in [
        "part/1,Hinge\npart/2,Latch",
        "part/1;Hinge\r\npart/2;Latch\r\n",
        "part/1\tHinge\rpart/2\tLatch\r",
        "part/1|Hinge\r\r\npart/2|Latch\r\r\n\x1a",
        "\"KEY\",\"Value\"\n\"part/1\",\"Hinge\"\n\n  \n\"part/2\",\"Latch\"\n",
        "Value ;Key \nHinge;part/1\nLatch;part/2\n",
        "key,value,\npart/1,Hinge,\n,,\npart/2,Latch,,,\n",
        ",key,note,value\n0,part/1,,Hinge\n1,part/2,new,Latch\n",
        "Inventory, north;\n;\nkey;value\npart/1;Hinge\npart/2;Latch\n",
        "Inventory, north\n\nkey,value\npart/1,Hinge\npart/2,Latch\n",
        "| key | value |\n|-----|-------|\n| part/1 | Hinge |\n| part/2 | Latch |\n",
        "key,\tvalue\npart/1,\tHinge\npart/2,\tLatch\n",
        "# inventory, north\nkey,value\npart/1,Hinge\npart/2,Latch\n",
        "Inventory\n\npart/1,Hinge\npart/2,Latch\n",
        "\u{feff}sep=^\npart/1^Hinge\npart/2^Latch\n",
        "key, value\npart/1, Hinge\npart/2 , \"Latch\" \n",
        "\u{feff}key,value\npart/1,Hinge\n\u{feff}key,value\npart/2,Latch\n",
    ] {
        for name in ["parts.csv", "-"] {
            assert_eq!(outcome(name, file), ["part/1=Hinge", "part/2=Latch"], "{file:?}");
        }
    }
}

#[test]
fn the_separator_is_chosen_by_the_evidence() {
    assert_eq!(outcome("a.csv", "p/1;7,25\np/2;1.200,5 €\n"), ["p/1=7,25", "p/2=1.200,5 €"]);
    assert_eq!(outcome("a.csv", "p/1,\"x;y\"\np/2,\"z;w\"\n"), ["p/1=x;y", "p/2=z;w"]);
    assert_eq!(outcome("a.csv", "p/1;\"x,y\"\np/2;\"z,w\"\n"), ["p/1=x,y", "p/2=z,w"]);
    assert_eq!(outcome("a.csv", "key;value\np/1;x,y\np/2;z,w\n"), ["p/1=x,y", "p/2=z,w"]);
    assert_eq!(outcome("a.tsv", "p/1\tx,y\np/2\tz,w\n"), ["p/1=x,y", "p/2=z,w"]);
    assert_eq!(outcome("a.csv", "p/1,x;y\np/2,z\np/3,v;w\n"), ["p/1=x;y", "p/2=z", "p/3=v;w"]);
    assert_eq!(outcome("-", "{tag}/1,x\n{tag}/2,y\n"), ["{tag}/1=x", "{tag}/2=y"]);
}

#[test]
fn an_ambiguous_file_is_refused_with_the_flag_that_settles_it() {
    for (file, named, flags, records) in [
        ("p/1;x,y\np/2;z,w\n", "--delimiter ';'", "--delimiter ;", &["p/1=x,y", "p/2=z,w"][..]),
        (
            "Parts, all\np/1;x,y\np/2;z,w\n",
            "--delimiter ';'",
            "--delimiter ; --skip-lines 1",
            &["p/1=x,y", "p/2=z,w"],
        ),
        ("1,10;20\n2,30;40\n", "--delimiter ','", "--delimiter ,", &["1=10;20", "2=30;40"]),
        (
            "'key','value'\n'p/1','x,''y'\n'p/2','z'\n",
            "--quote single",
            "--quote single",
            &["p/1=x,'y", "p/2=z"],
        ),
        ("key\tvalue\n1\t\"Al\n2\t12\"\n", "--quote none", "--quote none", &["1=\"Al", "2=12\""]),
        ("p/1,x\n\nkey,value\np/2,y\n", "--skip-lines 2", "--skip-lines 2 --header yes", &["p/2=y"]),
        (
            "key\tvalue\n1\tp/1\t5\n2\tp/2\t\n",
            "--skip-lines 1 --header no",
            "--skip-lines 1 --header no --key-column 2 --value-column 3",
            &["p/1=5", "p/2="],
        ),
        ("p/1:x\np/2:y\n", "--delimiter", "--delimiter :", &["p/1=x", "p/2=y"]),
        ("Artikel,Preis\np/1,5\n", "--header yes", "--header yes", &["p/1=5"]),
        ("Fruit,Colour\nplum,blue\n", "--header yes", "--header yes", &["plum=blue"]),
        ("name,price\nplum,cheap\n", "--header no", "--header no", &["name=price", "plum=cheap"]),
        ("p/1,x\nkey,value\np/2,y\n", "--header no", "--header no", &["p/1=x", "key=value", "p/2=y"]),
        ("Parts in stock,\np/1,x\n", "--skip-lines 1", "--skip-lines 1", &["p/1=x"]),
        (
            "Date,2026-01-05\n\nItem,Count\np/1,5\n",
            "--skip-lines 2",
            "--skip-lines 2 --header yes",
            &["p/1=5"],
        ),
        ("Id,Note,Price\np/1,new,5\n", "--header yes", "--key-column id --value-column PRICE", &["p/1=5"]),
        ("p/1,new,5\np/2,,6\n", "--value-column", "--key-column 1 --value-column 3", &["p/1=5", "p/2=6"]),
        ("key,value,Key\np/1,x,p/2\n", "--key-column", "--key-column 3", &["p/2=x"]),
        ("p/1, x\np/2, y\n", "--trim no", "--trim no", &["p/1= x", "p/2= y"]),
        ("p/1,\"x\nsome text\np/2,y\n", "--quote none", "--quote none", &["p/1=\"x", "2: BAD_CSV", "p/2=y"]),
    ] {
        assert_refused("a.csv", file, named);
        assert_eq!(outcome(&format!("a.csv {flags}"), file), records, "{file:?}");
    }
}

#[test]
fn a_declared_header_is_found_below_titles_and_with_an_unnamed_column() {
    for file in
        ["Parts\nItem,Count\np/1,5\n", "Parts,\nItem,Count\np/1,5\n", ",count\np/1,5\n", "A1,B1\np/1,5\n"]
    {
        assert_eq!(outcome("a.csv --header yes", file), ["p/1=5"], "{file:?}");
    }
    assert_refused("a.csv --header yes", ",colour\nplum,blue\nlime,green\n", "--skip-lines 1");
    assert_eq!(outcome("a.csv --key-column Item", "Count,Item\n5,p/1\n"), ["p/1=5"]);
}

#[test]
fn a_header_with_its_own_names_is_never_loaded_without_a_flag() {
    for file in [
        "login,credit\nann,5\nbob,7\ncy,NULL\n",
        "Part,Cost (EUR/kg)\nA-1,1.5\nA-2,2.5\n",
        "Land,2024\nPeru,34\nChile,19\n",
        "\"V1\",\"V2\"\nann,5\nbob,7\n",
        "键,值\np/1,5\np/2,7\n",
        "first_name,last_name\nAnn,Lee\nBob,Ray\n",
        "Part;Cost\nA1;1,50\nBolt, M4;1,5 kg\nA3;2,25\n",
        "id,tags\n1,2|3\n2,4|5\n",
    ] {
        assert_refused("a.csv", file, "line 1 (");
        assert_eq!(
            outcome("a.csv --header yes", file).iter().filter(|line| line.contains('=')).count(),
            file.lines().count() - 1
        );
    }
}

#[test]
fn records_are_not_mistaken_for_a_header() {
    for file in [
        "a,x\nb,1\nc,2\n",
        "item1,none\nitem2,5\nitem3,6\n",
        "plum,blue\nlime,green\n",
        "name,Ann\n",
        "[[Home]],1\n",
    ] {
        assert_eq!(
            outcome("a.csv", file),
            file.lines().map(|line| line.replace(',', "=")).collect::<Vec<_>>()
        );
    }
    assert_eq!(outcome("a.csv", "key,value\n\"a\",\" 1\"\n\"b\",\" 2\"\n"), ["a= 1", "b= 2"]);
}

#[test]
fn a_declared_header_never_costs_a_record() {
    assert_eq!(outcome("a.csv --header yes", "# id,cost\n1,10\n2,20\n"), ["1=10", "2=20"]);
    assert_eq!(outcome("a.csv --header yes", "Part,Cost\na,1\nPart,Cost\nb,2\n"), ["a=1", "b=2"]);
    assert_eq!(outcome("a.csv --value-column Cost", "Cost,\n,\nPart,Cost\nA1,2\n"), ["A1=2"]);
    for (file, first) in [
        (",cost\nplum,\npear,2\n", "plum="),
        ("term,meaning\nlock,latch\nkey,value\n", "lock=latch"),
        ("Part,Stock\nA1,1\n\nWidget,none\nB1,5\nB2,6\n", "A1=1"),
    ] {
        assert_refused("a.csv --header yes", file, "--skip-lines 0");
        assert_eq!(outcome("a.csv --header yes --skip-lines 0", file)[0], first);
    }
}

#[test]
fn fragments_of_a_damaged_value_are_never_loaded() {
    for value in ["\"He said \"hi\", then\nleft,quickly\"\np/2,y\n", "\"Dear Ann,\nthanks, and\nbye, now"] {
        assert_refused("a.csv", format!("key,value\np/1,{value}"), "line 2 opens a quote");
    }
}

#[test]
fn a_flag_that_cannot_apply_is_an_error() {
    let file = "Item,Count\np/1,5\n";
    assert_refused("a.csv --key-column Itme", file, "\"Item\", \"Count\"");
    assert_refused("a.csv --header yes --value-column 3", file, "there are 2");
    assert_refused("a.csv --header yes --key-column 1 --value-column 1", file, "same column");
    assert_refused("a.jsonl --header yes", r#"{"key":"a","value":"b"}"#, "--header applies to CSV");
}

#[test]
fn a_stray_quote_affects_only_its_own_row() {
    assert_eq!(
        outcome("a.csv", "p/1,2\" pipe\np/2,3\" pipe\np/3,x\n"),
        ["p/1=2\" pipe", "p/2=3\" pipe", "p/3=x"]
    );
    assert_eq!(outcome("a.csv", "p/1,\"open\np/2,x\n\np/3,y"), ["1: BAD_CSV", "p/2=x", "p/3=y"]);
    assert_eq!(outcome("a.csv", "p/1,\"open\np/2,x\np/3,\"y\"\n"), ["1: BAD_CSV", "p/2=x", "p/3=y"]);
    assert_eq!(outcome("a.csv", "p/1,x\np/2,\"big\" pipe\np/3,y\n"), ["p/1=x", "2: BAD_CSV", "p/3=y"]);
}

#[test]
fn the_lines_of_an_oversize_value_are_never_loaded_as_records() {
    let inner = "inner,text\n".repeat(MAX_RECORD_BYTES / 10);
    assert_refused("a.csv", format!("key,value\np/1,\"{inner}\"\n"), "line 2 opens a quote");
    let long = "x".repeat(MAX_RECORD_BYTES);
    assert_refused("a.csv", format!("key,value\np/1,\"{long}\ninner,text\"\n"), "line 2 opens a quote");
    assert_eq!(
        outcome("a.csv", format!("key,value\np/1,\"{long}\"\np/2,y\n")),
        ["2: LINE_TOO_LONG", "p/2=y"]
    );
}

#[test]
fn quotes_that_would_take_quadratic_time_are_refused() {
    assert_refused("a.csv", "key,value\n".to_owned() + &"x\",\"y\n".repeat(2000), "--quote none");
}

#[test]
fn a_row_whose_cells_may_have_shifted_is_rejected() {
    let file = "key,value,note\np/1,x,\np/2,1,5,\np/3,y\np/4,z,n\n";
    assert_eq!(outcome("a.csv", file), ["p/1=x", "3: BAD_CSV", "4: BAD_CSV", "p/4=z"]);
}

#[test]
fn line_breaks_inside_a_value_are_stored_as_written() {
    let file = "p/1,\"a\r\nb\n\nc\rd\"\r\np/2,e\rf\r\np/3,g\r\n";
    assert_eq!(outcome("a.csv", file), ["p/1=a\r\nb\n\nc\rd", "p/2=e\rf", "p/3=g"]);
}

#[test]
fn skipped_rows_are_counted_by_reason_and_the_header_is_no_row() {
    let input = open("a.csv", "Parts\n\nkey,value\np/1,x\n,\nkey,value\n,\nbad\n").unwrap();
    let skipped: Vec<_> = input
        .survey
        .skipped
        .iter()
        .map(|(skip, found)| (skip.name(), found.count, found.first_line))
        .collect();
    assert_eq!(skipped, [("TITLE", 1, 1), ("EMPTY_ROW", 2, 5), ("REPEATED_HEADER", 1, 6)]);
    assert_eq!((input.survey.rows, reasons(&lines_of(&input))), (6, vec![(8, "BAD_CSV")]));
}
