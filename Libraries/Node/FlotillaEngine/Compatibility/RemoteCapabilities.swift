import FlotillaWire

/// The optional parts of the protocol that a client has announced in its hello. Clients in other languages may announce
/// none of them.
struct RemoteCapabilities {
    private let bits: UInt64

    /// - Parameter bits: the feature bits from the client's hello frame.
    init(announced bits: UInt64 = 0) { self.bits = bits }

    /// Whether the client inspects or repairs the fleet, and may use the connections that are reserved for operators.
    var isOperator: Bool { bits & Hello.operatorFeature != 0 }
    /// Whether the client accepts that the queries of one frame are evaluated against different states of the state
    /// machine.
    var allowsSeparateQueries: Bool { bits & Hello.separateQueriesFeature != 0 }
    /// Whether the client understands the error `noRoom`. Other clients receive `busy`.
    var understandsNoRoom: Bool { bits & Hello.noRoomFeature != 0 }
}
