import NIOCore

/// Reads the buckets of a bbolt database. The file is not trusted: each page and each byte is visited at most once.
struct BoltReader {
    enum Bucket {
        case page(UInt64)
        case inline(ByteBuffer)
    }

    struct Element {
        var key: ByteBuffer
        var value: ByteBuffer
        var isBucket: Bool
        /// The page that holds the element, or 0 for an inline bucket.
        var page: UInt64
    }

    private struct Meta {
        var pageBytes: Int
        var root: UInt64
        var pageCount: UInt64
        var transaction: UInt64
    }

    private static let pageSizes = (9...16).map { 1 << $0 }
    /// The first bytes of the files that gzip, zip, zstd, xz and bzip2 write.
    private static let compressedMarks: [[UInt8]] = [
        [0x1F, 0x8B], [0x50, 0x4B, 0x03, 0x04], [0x28, 0xB5, 0x2F, 0xFD], [0xFD, 0x37, 0x7A, 0x58], [0x42, 0x5A, 0x68],
    ]

    private let source: any ByteSource
    private let meta: Meta

    init(_ source: any ByteSource) throws(EtcdFileError) {
        self.source = source
        var metas: [Meta] = []
        // The second meta page begins at the page size, which is unknown if the first meta page is invalid.
        for offset in [0] + Self.pageSizes {
            guard let meta = try Self.meta(at: offset, in: source), offset == 0 || offset == meta.pageBytes else {
                continue
            }
            metas.append(meta)
            if offset > 0 { break }
        }
        guard let newest = metas.max(by: { $0.transaction < $1.transaction }) else {
            let start = try source.read(at: 0, count: min(4, source.byteCount)).readableBytesView
            guard !Self.compressedMarks.contains(where: start.starts) else {
                throw EtcdFileError("it is compressed; unpack it first")
            }
            throw EtcdFileError("it is not a snapshot of etcd, or both of its meta pages are corrupted")
        }
        guard newest.pageCount <= source.byteCount / newest.pageBytes else {
            throw EtcdFileError(
                "it is truncated: it has \(source.byteCount / newest.pageBytes) of \(newest.pageCount) pages")
        }
        meta = newest
    }

    private static func meta(at offset: Int, in source: any ByteSource) throws(EtcdFileError) -> Meta? {
        let (start, count) = (offset + BoltFormat.headerBytes, BoltFormat.metaBytes + 8)
        guard start + count <= source.byteCount else { return nil }
        var bytes = try source.read(at: start, count: count)
        let expected = BoltFormat.checksum(of: bytes)
        guard
            let (magic, version, pageBytes, _, root, _, _, pageCount, transaction, checksum) =
                bytes.readMultipleIntegers(
                    endianness: .little,
                    as: (UInt32, UInt32, UInt32, UInt32, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64).self)
        else { return nil }
        if offset == 0, magic == BoltFormat.magic.byteSwapped {
            throw EtcdFileError("it was written on a big-endian host, which is not supported")
        }
        guard magic == BoltFormat.magic, version == BoltFormat.version, checksum == expected,
            pageSizes.contains(Int(pageBytes))
        else { return nil }
        return Meta(pageBytes: Int(pageBytes), root: root, pageCount: pageCount, transaction: transaction)
    }

    /// Returns the top-level buckets that have one of the given names.
    func buckets(named names: Set<String>) throws -> [String: Bucket] {
        var buckets: [String: Bucket] = [:]
        try visit(.page(meta.root)) { element in
            let name = String(buffer: element.key)
            guard names.contains(name) else { return }
            var value = element.value
            guard element.isBucket,
                let (root, _) = value.readMultipleIntegers(endianness: .little, as: (UInt64, UInt64).self)
            else { throw EtcdFileError("page \(element.page): '\(name)' is not a bucket") }
            buckets[name] = root == 0 ? .inline(value) : .page(root)
        }
        return buckets
    }

    /// Calls `body` with each element of a bucket, in the order of the keys.
    func visit(_ bucket: Bucket?, _ body: (Element) throws -> Void) throws {
        var previous: ByteBuffer?
        func visitLeaf(_ page: Page) throws {
            try page.visitElements { element in
                guard previous?.readableBytesView.lexicographicallyPrecedes(element.key.readableBytesView) ?? true
                else {
                    throw page.error("its records are not in order")
                }
                previous = element.key
                try body(element)
            }
        }
        switch bucket {
        case nil: return
        case .inline(let bytes): try visitLeaf(Page(bytes, number: 0))
        case .page(let root):
            var isUsed = [Bool](repeating: false, count: Int(meta.pageCount))
            try use(root, in: &isUsed)
            var stack = [root]
            while let number = stack.popLast() {
                let page = try read(number, &isUsed)
                guard page.kind == .branch else {
                    try visitLeaf(page)
                    continue
                }
                for child in try page.children().reversed() {
                    try use(child, in: &isUsed)
                    stack.append(child)
                }
            }
        }
    }

    private func use(_ number: UInt64, in isUsed: inout [Bool]) throws(EtcdFileError) {
        guard number >= 2, number < meta.pageCount else {
            throw EtcdFileError("it refers to page \(number), but has \(meta.pageCount) pages")
        }
        guard !isUsed[Int(number)] else { throw EtcdFileError("page \(number) is referred to twice") }
        isUsed[Int(number)] = true
    }

    private func read(_ number: UInt64, _ isUsed: inout [Bool]) throws(EtcdFileError) -> Page {
        let offset = Int(number) * meta.pageBytes
        let first = try Page(try source.read(at: offset, count: meta.pageBytes), number: number)
        guard first.id == number else { throw first.error("it has the ID \(first.id)") }
        guard first.overflow > 0 else { return first }
        for more in 1...UInt64(first.overflow) { try use(number + more, in: &isUsed) }
        let count = (Int(first.overflow) + 1) * meta.pageBytes
        guard count <= 1 << 30 else { throw first.error("it is larger than 1 GiB") }
        return try Page(try source.read(at: offset, count: count), number: number)
    }
}

/// A branch page or a leaf page, together with its overflow pages.
private struct Page {
    let id: UInt64
    let kind: BoltFormat.PageKind?
    let overflow: UInt32
    private let number: UInt64
    private let count: Int
    /// The bytes after the header.
    private let body: ByteBuffer

    init(_ bytes: ByteBuffer, number: UInt64) throws(EtcdFileError) {
        var body = bytes
        guard let header = body.readMultipleIntegers(endianness: .little, as: (UInt64, UInt16, UInt16, UInt32).self)
        else {
            throw EtcdFileError("an inline bucket is truncated")
        }
        (id, kind, count, overflow) = (header.0, BoltFormat.PageKind(rawValue: header.1), Int(header.2), header.3)
        (self.number, self.body) = (number, body.slice())
    }

    func error(_ reason: String) -> EtcdFileError {
        EtcdFileError("\(number == 0 ? "an inline bucket" : "page \(number)") is corrupted: \(reason)")
    }

    func children() throws -> [UInt64] {
        guard count > 0 else { throw error("it is a branch without children") }
        return try (0..<count).map { place in
            guard let child: UInt64 = body.getInteger(at: place * BoltFormat.headerBytes + 8, endianness: .little)
            else {
                throw error("an element is out of bounds")
            }
            return child
        }
    }

    func visitElements(_ visit: (BoltReader.Element) throws -> Void) throws {
        guard kind == .leaf else { throw error("it is neither a branch nor a leaf") }
        var (table, end) = (body, count * BoltFormat.headerBytes)
        for place in 0..<count {
            guard
                let (flags, offset, keyBytes, valueBytes) = table.readMultipleIntegers(
                    endianness: .little, as: (UInt32, UInt32, UInt32, UInt32).self),
                case let start = place * BoltFormat.headerBytes + Int(offset), start >= end,
                let key = body.getSlice(at: start, length: Int(keyBytes)),
                let value = body.getSlice(at: start + Int(keyBytes), length: Int(valueBytes))
            else { throw error("an element is out of bounds") }
            end = start + key.readableBytes + value.readableBytes
            try visit(BoltReader.Element(key: key, value: value, isBucket: flags & 1 == 1, page: number))
        }
    }
}
