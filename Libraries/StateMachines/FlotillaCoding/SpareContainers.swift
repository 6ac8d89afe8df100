/// Keeps one keyed container for each `CodingKey` type. Creating a container looks up type metadata several times,
/// which takes a third of the time to encode or decode a short command.
///
/// `Map` is the object that tells a container which map to encode or decode.
struct SpareContainers<Map: AnyObject> {
    /// The maximum number of containers. The containers of further key types are not reused.
    static var countMax: Int { 128 }

    /// A hash table with linear probing, which is never more than half full. A `Dictionary` hashes too slowly.
    private var table = [(key: ObjectIdentifier, spare: UnsafeRawPointer)?](repeating: nil, count: 2 * countMax)
    /// Keeps the spares of `table` alive.
    private var spares: [Spare] = []

    /// Returns a container for a key type. Every call with the same `key` must have the same `Container`.
    ///
    /// - Parameters:
    ///   - reuse: Points the map of an unused container to the new location.
    ///   - makeMap: Creates the map for a new container.
    @inline(__always)
    mutating func container<Container>(
        keyedBy key: any Any.Type, reuse: (Spare) throws -> Void, makeMap: () throws -> Map,
        makeContainer: (Map) -> Container
    ) rethrows -> Container {
        var position = Int(UInt(bitPattern: ObjectIdentifier(key)) / 8 % UInt(2 * Self.countMax))
        while let entry = table[position], entry.key != ObjectIdentifier(key) {
            position = (position + 1) % (2 * Self.countMax)
        }
        if table[position] == nil, spares.count < Self.countMax {
            add(makeContainer, of: try makeMap(), keyedBy: key, at: position)
        }
        guard let entry = table[position] else { return makeContainer(try makeMap()) }
        // A cast would look up type metadata.
        return try Unmanaged<TypedSpare<Container>>.fromOpaque(entry.spare)._withUnsafeGuaranteedRef { spare in
            guard spare.isUnused else { return makeContainer(try makeMap()) }
            try reuse(spare)
            return spare.copy()
        }
    }

    @inline(never)
    private mutating func add<Container>(
        _ makeContainer: (Map) -> Container, of map: Map, keyedBy key: any Any.Type, at position: Int
    ) {
        let spare = TypedSpare(makeContainer(map), of: map)
        spares.append(spare)
        table[position] = (ObjectIdentifier(key), UnsafeRawPointer(Unmanaged.passUnretained(spare).toOpaque()))
    }

    /// A container that can be reused.
    class Spare {
        final let map: Map
        /// The address of the reference of which the container consists. If the standard library stores containers
        /// differently, the address is `nil`, and the container is never reused. The reference is optional,
        /// because an unoptimised build would copy a plain `AnyObject` to check whether it is unique.
        fileprivate final var box: UnsafeMutablePointer<AnyObject?>?

        fileprivate init(map: Map) { self.map = map }

        /// Whether no copy of the container exists. A recursive type uses several containers at once, and a type may
        /// keep its container.
        final var isUnused: Bool { box.map { isKnownUniquelyReferenced(&$0.pointee) } ?? false }
    }

    /// `Container` is a generic parameter so that `copy` finds the type metadata in the object, without a lookup.
    private final class TypedSpare<Container>: Spare {
        private let container: UnsafeMutablePointer<Container>

        init(_ container: Container, of map: Map) {
            self.container = .allocate(capacity: 1)
            self.container.initialize(to: container)
            super.init(map: map)
            guard MemoryLayout<Container>.size == MemoryLayout<AnyObject>.size,
                Mirror(reflecting: container).children.map({ type(of: $0.value) is AnyClass }) == [true]
            else { return }
            box = UnsafeMutableRawPointer(self.container).assumingMemoryBound(to: AnyObject?.self)
        }

        deinit { container.deinitialize(count: 1).deallocate() }

        @inline(never)
        func copy() -> Container { container.pointee }
    }
}
