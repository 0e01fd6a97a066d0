//! Records that stay in memory, compressed in one allocation.

/// LZ4 compresses less than deflate, but a start compresses all idle data, and must stay quick.
pub(super) struct Block(Box<[u8]>);

impl Block {
    pub fn of<R: AsRef<[u8]>>(records: impl IntoIterator<Item = R>) -> Block {
        let mut joined = Vec::new();
        for record in records {
            joined.extend((record.as_ref().len() as u32).to_le_bytes());
            joined.extend(record.as_ref());
        }
        // A copy, because the allocator would keep the spare capacity of a vector that shrinks by less than half.
        Block(lz4_flex::block::compress_prepend_size(&joined).as_slice().into())
    }

    /// Decodes each record, in their order.
    pub fn read<T, E>(&self, decode: impl Fn(&[u8]) -> Result<T, E>) -> Result<Vec<T>, E> {
        let joined = lz4_flex::block::decompress_size_prepended(&self.0).expect("this process has compressed the block");

        let mut items = Vec::new();
        let mut rest = joined.as_slice();
        while let Some((length, after)) = rest.split_first_chunk() {
            let (record, after) = after.split_at(u32::from_le_bytes(*length) as usize);
            items.push(decode(record)?);
            rest = after;
        }
        Ok(items)
    }
}
