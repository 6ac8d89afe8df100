import FlotillaCoding

/// A dynamically typed value that can decode any supported CBOR item, by trying each type in turn.
enum Item: FlotillaCodable, Equatable {
    case null
    case truth(Bool)
    case whole(Int64)
    case large(UInt64)
    case fraction(Double)
    case text(String)
    case data([UInt8])
    case list([Item])
    case fields([String: Item])

    init(from decoder: any Decoder) throws {
        let place = try decoder.singleValueContainer()
        if place.decodeNil() {
            self = .null
        } else if let truth = try? place.decode(Bool.self) {
            self = .truth(truth)
        } else if let whole = try? place.decode(Int64.self) {
            self = .whole(whole)
        } else if let large = try? place.decode(UInt64.self) {
            self = .large(large)
        } else if let fraction = try? place.decode(Double.self) {
            self = .fraction(fraction)
        } else if let text = try? place.decode(String.self) {
            self = .text(text)
        } else if let data = try? place.decode([UInt8].self) {
            self = .data(data)
        } else if let list = try? place.decode([Item].self) {
            self = .list(list)
        } else {
            self = .fields(try place.decode([String: Item].self))
        }
    }

    func encode(to encoder: any Encoder) throws {
        var place = encoder.singleValueContainer()
        switch self {
        case .null: try place.encodeNil()
        case .truth(let truth): try place.encode(truth)
        case .whole(let whole): try place.encode(whole)
        case .large(let large): try place.encode(large)
        case .fraction(let fraction): try place.encode(fraction)
        case .text(let text): try place.encode(text)
        case .data(let data): try place.encode(data)
        case .list(let list): try place.encode(list)
        case .fields(let fields): try place.encode(fields)
        }
    }
}
