import FlotillaWire

@testable import FlotillaEngine
@testable import FlotillaKernel

extension Speaker {
    /// Creates the identity of a caller whose certificate has the given name, such as `client/app`.
    init(_ name: String) throws { self = .certified(try CertifiedName(name)) }
}
