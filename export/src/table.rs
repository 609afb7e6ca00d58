//! A table in memory, and its encoding as a Parquet file with one row group.
//!
//! Columns are 64-bit integers or byte strings, at the top level or inside one required list. The encoding is part of the
//! export's format, because verification compares bytes.

use bytes::Bytes;
use parquet::basic::Compression;
use parquet::data_type::{ByteArray, ByteArrayType};
use parquet::errors::{ParquetError, Result};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;
use parquet::schema::types::{ColumnDescriptor, SchemaDescriptor, TypePtr};
use std::sync::Arc;

/// One value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cell<'a> {
    Null,
    Integer(i64),
    Bytes(&'a [u8]),
}

impl From<u64> for Cell<'_> {
    fn from(number: u64) -> Self {
        Cell::Integer(number.try_into().unwrap_or(i64::MAX))
    }
}

impl<'a> From<&'a str> for Cell<'a> {
    fn from(text: &'a str) -> Self {
        Cell::Bytes(text.as_bytes())
    }
}

impl<'a> From<&'a [u8]> for Cell<'a> {
    fn from(bytes: &'a [u8]) -> Self {
        Cell::Bytes(bytes)
    }
}

impl<'a, T: Into<Cell<'a>>> From<Option<T>> for Cell<'a> {
    fn from(value: Option<T>) -> Self {
        value.map_or(Cell::Null, Into::into)
    }
}

/// A leaf column, with Parquet's definition and repetition levels.
#[derive(Debug, Default)]
struct Column {
    max_definition: i16,
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    integers: Vec<i64>,
    bytes: Vec<u8>,
    /// The end of each byte string.
    ends: Vec<usize>,
}

impl Column {
    fn push(&mut self, cell: Cell<'_>, repetition: i16) {
        self.repetitions.push(repetition);
        self.definitions.push(self.max_definition - i16::from(matches!(cell, Cell::Null)));
        match cell {
            Cell::Null => {}
            Cell::Integer(number) => self.integers.push(number),
            Cell::Bytes(bytes) => {
                self.bytes.extend_from_slice(bytes);
                self.ends.push(self.bytes.len());
            }
        }
    }
}

/// The rows of one file.
#[derive(Debug)]
pub(crate) struct Table {
    schema: TypePtr,
    columns: Vec<Column>,
    rows: usize,
}

/// Fills one row, column by column.
pub(crate) struct RowWriter<'a>(&'a mut [Column]);

impl<'a> RowWriter<'a> {
    fn take(&mut self, count: usize) -> &'a mut [Column] {
        self.0.split_off_mut(..count).expect("a row has the columns of its schema")
    }

    pub(crate) fn cells(&mut self, cells: &[Cell<'_>]) -> &mut Self {
        self.take(cells.len()).iter_mut().zip(cells).for_each(|(column, cell)| column.push(*cell, 0));
        self
    }

    /// Writes a list whose elements have `N` fields.
    pub(crate) fn list<'c, const N: usize>(
        &mut self,
        elements: impl IntoIterator<Item = [Cell<'c>; N]>,
    ) -> &mut Self {
        let (columns, mut repetition) = (self.take(N), 0);
        for element in elements {
            columns.iter_mut().zip(element).for_each(|(column, cell)| column.push(cell, repetition));
            repetition = 1;
        }
        for column in columns.iter_mut().filter(|_| repetition == 0) {
            column.repetitions.push(0);
            column.definitions.push(0);
        }
        self
    }
}

impl Table {
    /// An empty table. `schema` is a constant in Parquet's schema language.
    pub(crate) fn new(schema: &str) -> Table {
        let schema = Arc::new(parse_message_type(schema).expect("a valid schema"));
        let leaves = SchemaDescriptor::new(Arc::clone(&schema));
        let column = |leaf: &Arc<ColumnDescriptor>| Column {
            max_definition: leaf.max_def_level(),
            ..Column::default()
        };
        Table { columns: leaves.columns().iter().map(column).collect(), schema, rows: 0 }
    }

    pub(crate) fn row(&mut self) -> RowWriter<'_> {
        self.rows += 1;
        RowWriter(&mut self.columns)
    }

    pub(crate) fn rows(&self) -> usize {
        self.rows
    }

    /// About the memory that it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.columns.iter().map(|it| it.bytes.len() + 12 * it.definitions.len()).sum()
    }

    pub(crate) fn encode(self) -> Result<Vec<u8>> {
        let properties = WriterProperties::builder()
            .set_created_by("witan".into())
            .set_compression(Compression::SNAPPY)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true)
            .build();
        let mut file = SerializedFileWriter::new(Vec::new(), self.schema, Arc::new(properties))?;
        let mut group = file.next_row_group()?;
        for column in self.columns {
            let mut writer = group.next_column()?.ok_or(ParquetError::General("too few columns".into()))?;
            let (definitions, repetitions) = (Some(&*column.definitions), Some(&*column.repetitions));
            if let parquet::column::writer::ColumnWriter::Int64ColumnWriter(writer) = writer.untyped() {
                writer.write_batch(&column.integers, definitions, repetitions)?;
            } else {
                let (bytes, starts) = (Bytes::from(column.bytes), std::iter::once(&0).chain(&column.ends));
                let values: Vec<ByteArray> =
                    starts.zip(&column.ends).map(|(start, end)| bytes.slice(start..end).into()).collect();
                writer.typed::<ByteArrayType>().write_batch(&values, definitions, repetitions)?;
            }
            writer.close()?;
        }
        group.close()?;
        file.into_inner()
    }
}
