import FlotillaWire
import NIOCore

/// The error for a property of a state that does not survive a snapshot.
package struct UnstoredProperty: Error, CustomStringConvertible {
    /// The names of the properties that lead to this one, separated by dots.
    package let path: String
    package let name: String
    /// Where and how the values differ. The text contains the state's data.
    package let details: String
    private let machine: String

    /// Returns `nil` if `restored` equals `original`, apart from the properties in `cached`.
    package init?(of original: Any?, restored: Any?, cached: Set<String>) {
        guard let original, let found = ValueDifference.first(between: original, and: restored, ignored: cached),
            let name = found.properties.last
        else { return nil }
        (path, self.name, details) = (found.properties.joined(separator: "."), name, found.description)
        machine = "\(type(of: original))"
    }

    /// A description without the state's data, which must not reach the log output.
    package var description: String { message(about: "`\(path)`") }

    package func message(about subject: String) -> String {
        "a snapshot of \(machine) does not store a part of the state, which a restart would lose: \(subject). Add the "
            + "property to CodingKeys or to the coder. If the property is a cache, declare "
            + "`static let cachedFields: Set<String> = [\"\(name)\"]`"
    }
}

extension MachineHost {
    /// Restores the chunks of a snapshot as a restart would, and throws unless the result equals `state`.
    ///
    /// - Returns: The fields that the state machine declares.
    static func verify(
        _ pieces: [ByteBuffer], of state: Machine, _ configuration: MachineConfiguration
    ) throws -> DeclaredFields? {
        let copy = try MachineHost(configuration: configuration)
        for piece in pieces { try copy.restore(piece) }
        try copy.finishRestore()
        if let unstored = UnstoredProperty(of: state, restored: copy.state, cached: Machine.cachedFields) {
            throw unstored
        }
        return copy.lostFields?.declared
    }
}
