#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The objects that one thread reuses for encoding and decoding, until the thread exits. Most values are short, so
/// creating these objects would take longer than using them.
final class ThreadSpares {
    /// The most fields of a map for which a container is reused, because a container keeps the memory for its fields.
    static let fieldsMax = 64

    /// An empty writer, or `nil` while the thread is encoding.
    private var writer: ValueWriter?
    private var decoding = SpareContainers<DecodedMap>()
    private var encoding = SpareContainers<EncodedMap>()
    /// The spares of `encoding` that refer to a writer.
    private var lent = ScratchList<Unmanaged<SpareContainers<EncodedMap>.Spare>>()

    /// The key of the thread's spares, or `nil` if the process has used up its keys.
    private static let key: pthread_key_t? = {
        var key = pthread_key_t()
        let status = pthread_key_create(&key) { (spares: UnsafeMutableRawPointer?) in
            if let spares { Unmanaged<ThreadSpares>.fromOpaque(spares).release() }
        }
        return status == 0 ? key : nil
    }()

    /// Calls `body` with the spares of the current thread.
    @inline(__always)
    static func use<Outcome>(_ body: (ThreadSpares) throws -> Outcome) rethrows -> Outcome {
        guard let key, let spares = pthread_getspecific(key) else { return try body(make()) }
        // The thread keeps its spares alive, so `body` needs no reference counting.
        return try Unmanaged<ThreadSpares>.fromOpaque(spares)._withUnsafeGuaranteedRef(body)
    }

    @inline(never)
    private static func make() -> ThreadSpares {
        let retained = Unmanaged.passRetained(ThreadSpares())
        guard let key, pthread_setspecific(key, retained.toOpaque()) == 0 else { return retained.takeRetainedValue() }
        return retained.takeUnretainedValue()
    }

    @inline(__always)
    func container<Key: CodingKey>(
        keyedBy type: Key.Type, for head: DecodedMap.Head, in source: ValueSource
    ) throws -> KeyedDecodingContainer<Key> {
        guard head.count <= Self.fieldsMax else { return FieldsDecoder.container(of: try DecodedMap(head, in: source)) }
        return try decoding.container(
            keyedBy: type, reuse: { try $0.map.move(to: head, in: source) },
            makeMap: { try DecodedMap(head, in: source) },
            makeContainer: FieldsDecoder<Key>.container)
    }

    @inline(__always)
    func container<Key: CodingKey>(
        keyedBy type: Key.Type, at place: Int, depth: Int, in writer: ValueWriter
    ) -> KeyedEncodingContainer<Key> {
        encoding.container(
            keyedBy: type,
            reuse: { spare in
                if !spare.map.isLent { lent.append(.passUnretained(spare)) }
                spare.map.lend(at: place, depth: depth, in: writer)
            }, makeMap: { EncodedMap(at: place, depth: depth, in: writer) },
            makeContainer: FieldsEncoder<Key>.container)
    }

    /// Returns an empty writer.
    func takeWriter() -> ValueWriter { writer.take() ?? ValueWriter() }

    /// Keeps a writer for reuse, unless something else references the writer. A type that has retained its encoder or
    /// a container could still write to the writer.
    func keep(_ used: consuming ValueWriter) {
        var stillLent = 0
        for spare in lent.values {
            spare._withUnsafeGuaranteedRef {
                guard !$0.isUnused else { return $0.map.takeBack() }
                lent[stillLent] = spare
                stillLent += 1
            }
        }
        lent.remove(from: stillLent)
        if isKnownUniquelyReferenced(&used), used.prepareForReuse() { writer = consume used }
    }
}
