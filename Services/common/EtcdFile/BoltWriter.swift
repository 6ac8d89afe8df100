import NIOCore

/// The elements of a bucket, sorted by key.
protocol BucketContents: Sendable {
    var count: Int { get }
    /// The total size of an element's key and value.
    func byteCount(at index: Int) -> Int
    /// Returns a key, which must not exceed 18 bytes if the bucket needs several pages.
    func key(at index: Int) -> ByteBuffer
    func value(at index: Int) throws -> ByteBuffer
}

/// A small bucket that is held in memory.
struct ListedContents: BucketContents {
    var elements: [(key: ByteBuffer, value: ByteBuffer)]

    var count: Int { elements.count }
    func byteCount(at index: Int) -> Int { elements[index].key.readableBytes + elements[index].value.readableBytes }
    func key(at index: Int) -> ByteBuffer { elements[index].key }
    func value(at index: Int) -> ByteBuffer { elements[index].value }
}

/// Produces the pages of a bbolt database in order. The layout is computed first, because the meta pages at the start
/// of the file refer to the other pages.
struct BoltWriter: Sendable {
    private struct Node {
        var id: UInt64
        /// The index of the first element below this node.
        var first: Int
    }

    private enum Page {
        case leaf(bucket: Int, Range<Int>)
        case branch(bucket: Int, ArraySlice<Node>)
    }

    private static let pageBytes = 4_096
    private static let childrenMax = (pageBytes - BoltFormat.headerBytes) / (BoltFormat.headerBytes + 18)

    /// The buckets. The last bucket is the root, which lists the others.
    private var buckets: [any BucketContents] = []
    private var pages: [Page] = []
    private var root: UInt64 = 0
    private var pageCount: UInt64 = 2
    private var nextPage = 0
    private var nextID: UInt64 = 0

    /// - Parameter named: The buckets, sorted by name.
    init(_ named: [(name: String, contents: any BucketContents)]) {
        var list = ListedContents(elements: [])
        for (name, contents) in named {
            var value = ByteBuffer()
            value.writeMultipleIntegers(layOut(contents), UInt64(0), endianness: .little)
            list.elements.append((ByteBuffer(string: name), value))
        }
        root = layOut(list)
    }

    var byteCount: Int { Int(pageCount) * Self.pageBytes }

    // MARK: Layout

    /// Assigns pages to a bucket, and returns the bucket's root page.
    private mutating func layOut(_ contents: any BucketContents) -> UInt64 {
        let bucket = buckets.count
        buckets.append(contents)
        var (level, next) = ([Node](), 0)
        repeat {
            let first = next
            var bytes = BoltFormat.headerBytes
            while next < contents.count, case let more = BoltFormat.headerBytes + contents.byteCount(at: next),
                next == first || bytes + more <= Self.pageBytes
            {
                bytes += more
                next += 1
            }
            level.append(add(.leaf(bucket: bucket, first..<next), first: first, bytes: bytes))
        } while next < contents.count
        while level.count > 1 {
            // Divide the children evenly, because bbolt requires at least two children in each branch.
            let (children, groups) = (level, (level.count + Self.childrenMax - 1) / Self.childrenMax)
            level = (0..<groups).map { group in
                let part = children[(group * children.count / groups)..<((group + 1) * children.count / groups)]
                return add(.branch(bucket: bucket, part), first: part[part.startIndex].first, bytes: Self.pageBytes)
            }
        }
        return level[0].id
    }

    private mutating func add(_ page: Page, first: Int, bytes: Int) -> Node {
        defer { pageCount += UInt64(Self.pages(for: bytes)) }
        pages.append(page)
        return Node(id: pageCount, first: first)
    }

    private static func pages(for bytes: Int) -> Int { (bytes + pageBytes - 1) / pageBytes }

    // MARK: Writing

    /// Appends the next page with its overflow pages. Returns `false` after the last page.
    mutating func writeNext(into output: inout ByteBuffer) throws -> Bool {
        if nextID < 2 {
            write(.meta, count: 0, meta, into: &output)
            return true
        }
        guard nextPage < pages.count else { return false }
        var (table, data) = (ByteBuffer(), ByteBuffer())
        func offset(among count: Int) -> UInt32 {
            UInt32(count * BoltFormat.headerBytes - table.readableBytes + data.readableBytes)
        }
        switch pages[nextPage] {
        case .leaf(let bucket, let range):
            for index in range {
                let (key, value) = (buckets[bucket].key(at: index), try buckets[bucket].value(at: index))
                let start = offset(among: range.count)
                table.writeMultipleIntegers(
                    UInt32(bucket == buckets.count - 1 ? 1 : 0), start, UInt32(key.readableBytes),
                    UInt32(value.readableBytes), endianness: .little)
                data.writeImmutableBuffer(key)
                data.writeImmutableBuffer(value)
            }
            table.writeBuffer(&data)
            write(.leaf, count: range.count, table, into: &output)
        case .branch(let bucket, let children):
            for child in children {
                let (key, start) = (buckets[bucket].key(at: child.first), offset(among: children.count))
                table.writeMultipleIntegers(start, UInt32(key.readableBytes), child.id, endianness: .little)
                data.writeImmutableBuffer(key)
            }
            table.writeBuffer(&data)
            write(.branch, count: children.count, table, into: &output)
        }
        nextPage += 1
        return true
    }

    private var meta: ByteBuffer {
        var meta = ByteBuffer()
        // A free list of all ones means that the file has no free list.
        meta.writeMultipleIntegers(
            BoltFormat.magic, BoltFormat.version, UInt32(Self.pageBytes), UInt32(0), root, UInt64(0), UInt64.max,
            pageCount, nextID, endianness: .little)
        meta.writeInteger(BoltFormat.checksum(of: meta), endianness: .little)
        return meta
    }

    private mutating func write(
        _ kind: BoltFormat.PageKind, count: Int, _ body: ByteBuffer, into output: inout ByteBuffer
    ) {
        let bytes = BoltFormat.headerBytes + body.readableBytes
        let pages = Self.pages(for: bytes)
        output.writeMultipleIntegers(nextID, kind.rawValue, UInt16(count), UInt32(pages - 1), endianness: .little)
        output.writeImmutableBuffer(body)
        output.writeRepeatingByte(0, count: pages * Self.pageBytes - bytes)
        nextID += UInt64(pages)
    }
}
