import FlotillaWire
import Testing

struct LimitsTests {
    @Test("The protocol limits are consistent with each other")
    func relations() { Limits.check() }
}
