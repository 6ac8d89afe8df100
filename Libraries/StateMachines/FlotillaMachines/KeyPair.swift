import FlotillaWire

/// The location of a key's value in the Raft log.
struct ValuePlace: Sendable, Equatable {
    /// The index of the command that put the value.
    var index: LogIndex
    /// The length of the value in bytes.
    var length: UInt32
}

/// A key and the location of its value.
struct KeyPair: Sendable {
    var key: KeyBytes
    var place: ValuePlace

    /// The length of key and value in bytes.
    var byteCount: Int { key.count + Int(place.length) }
}

/// The immutable bytes of a key, stored in a single allocation. Inserting a key allocates once, and updating its value
/// does not allocate. Copying a tree node retains one reference for each key.
///
/// `@unchecked Sendable` is safe because the memory is never modified after `init`.
struct KeyBytes: @unchecked Sendable {
    /// The key's bytes. The buffer's header stores their count.
    private let memory: ManagedBuffer<Int, UInt8>

    /// Copies a key.
    init(_ key: UnsafeRawBufferPointer) {
        memory = ManagedBuffer.create(minimumCapacity: key.count) { _ in key.count }
        memory.withUnsafeMutablePointerToElements { base in
            UnsafeMutableRawBufferPointer(start: base, count: key.count).copyMemory(from: key)
        }
    }

    /// The length in bytes.
    var count: Int { memory.withUnsafeMutablePointerToHeader { $0.pointee } }

    /// Whether the key has exactly these bytes.
    func equals(_ other: [UInt8]) -> Bool { withBytes { $0.elementsEqual(other) } }

    /// Whether the key begins with these bytes.
    func hasPrefix(_ prefix: [UInt8]) -> Bool { withBytes { $0.starts(with: prefix) } }

    /// A copy of the key.
    var key: KeyValue.Key { withBytes { KeyValue.Key(Array($0)) } }

    /// Calls `body` with the bytes.
    @inline(__always)
    func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        memory.withUnsafeMutablePointers { count, base in
            body(UnsafeRawBufferPointer(start: base, count: count.pointee))
        }
    }
}
