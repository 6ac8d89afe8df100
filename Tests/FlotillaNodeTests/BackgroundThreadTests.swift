import Glibc
import Testing

@testable import FlotillaNode

@Suite struct BackgroundThreadTests {
    @Test(arguments: [false, true])
    func `a low priority applies only to the thread that asks for it`(hasLowPriority: Bool) async {
        func niceValue() -> Int32 { getpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0) }
        let usual = niceValue()
        let thread = BackgroundThread(name: "test", hasLowPriority: hasLowPriority)
        defer { thread.stop() }
        let found = await Task(executorPreference: thread.executor) { niceValue() }.value
        #expect(found == (hasLowPriority ? min(usual + 10, 19) : usual))
        #expect(niceValue() == usual)
    }
}
