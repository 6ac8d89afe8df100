import Foundation
import SwiftProtobuf

/// Finds the field that makes a JSON request invalid, by parsing requests that contain only one value each. The
/// parser's own errors do not name the field.
///
/// The elements of a list share their results, so the cost depends on the number of different fields.
struct FaultSearch {
    enum Step: Hashable {
        case field(String)
        case element(Int)
    }

    private enum Verdict {
        case fits
        case unknownField
        case unknownEnumName
        case wrongType
    }

    private struct Question: Hashable {
        var fields: [Step]
        var value: String
    }

    private static let questionsMax = 500

    private let type: any Message.Type
    private let isParsed: Bool
    private var verdicts: [Question: Verdict] = [:]

    /// - Parameter isParsed: Whether the parser has accepted the request when it ignored unknown fields. Only the names
    ///   of enum cases can then be invalid.
    init(type: any Message.Type, isParsed: Bool) {
        self.type = type
        self.isParsed = isParsed
    }

    /// Throws an error that names the first invalid field within `value`. Unknown fields are ignored.
    ///
    /// - Parameter enclose: Builds a request that contains only the given value at `path`.
    mutating func check(_ value: Any, at path: [Step], enclose: (Any) -> Any) throws {
        let (object, list) = (value as? [String: Any], value as? [Any])
        if isParsed, object == nil, list == nil {
            guard value is String, try verdict(on: "?", at: path, enclose) == .unknownEnumName else { return }
        }
        switch try verdict(on: object != nil ? [String: Any]() : list != nil ? [Any]() : value, at: path, enclose) {
        case .fits: break
        case .unknownField: return
        case .unknownEnumName, .wrongType:
            throw EtcdError(
                .invalidArgument, "\(Self.text(path)): the value does not fit the field's type (bytes need base64)")
        }
        for (name, inner) in (object ?? [:]).sorted(by: { $0.key < $1.key }) {
            try check(inner, at: path + [.field(name)]) { enclose([name: $0]) }
        }
        for (position, inner) in (list ?? []).enumerated() {
            try check(inner, at: path + [.element(position)]) { enclose([$0]) }
        }
    }

    private mutating func verdict(on value: Any, at path: [Step], _ enclose: (Any) -> Any) throws -> Verdict {
        let question = Question(
            fields: path.map { if case .element = $0 { .element(0) } else { $0 } },
            value: (value as? String).map { "\"" + $0 } ?? "\(value)")
        if let known = verdicts[question] { return known }
        guard verdicts.count < Self.questionsMax else {
            throw EtcdError(
                .invalidArgument,
                isParsed
                    ? "the request has too many unknown fields" : "the body is not a valid \(type.protoMessageName)")
        }
        var verdict = Verdict.fits
        do {
            _ = try type.init(checkedJSON: [UInt8](JSONSerialization.data(withJSONObject: enclose(value))))
        } catch JSONDecodingError.unknownField {
            verdict = .unknownField
        } catch JSONDecodingError.unrecognizedEnumValue {
            verdict = .unknownEnumName
        } catch {
            verdict = .wrongType
        }
        verdicts[question] = verdict
        return verdict
    }

    private static func text(_ path: [Step]) -> String {
        let steps = path.map { step in
            switch step {
            case .field(let name): ".\(name)"
            case .element(let position): "[\(position)]"
            }
        }
        return path.isEmpty ? "the body" : String(steps.joined().trimmingPrefix("."))
    }
}
