/// An element of a `codingPath`, with the same values as in Foundation's coders.
enum PathKey: CodingKey {
    case field(String)
    case element(Int)

    /// The maximum length in bytes of a field name in an error message. Dictionary keys are field names too, and can
    /// have any length.
    private static let nameBytesMax = 48

    init(stringValue: String) { self = .field(stringValue) }
    init(intValue: Int) { self = .element(intValue) }

    var stringValue: String {
        switch self {
        case .field(let name): name
        case .element(let index): "Index \(index)"
        }
    }

    var intValue: Int? {
        switch self {
        case .field(let name): Int(name)
        case .element(let index): index
        }
    }

    /// The key as it appears in an error message.
    var shortName: String {
        switch self {
        case .field(let name): String(decoding: name.utf8.prefix(Self.nameBytesMax), as: UTF8.self)
        case .element(let index): "\(index)"
        }
    }
}
