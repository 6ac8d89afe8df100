import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine

@Suite struct AppendWindowTests {
    private var window = AppendWindow(bytes: KernelConfiguration().appendWindowBytes)
    private let wide = AppendWindow.Size(bytes: 8 << 20, entries: .max)
    private let narrow = AppendWindow.Size(bytes: 128 << 10, entries: 512)

    private func time(_ milliseconds: UInt64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

    private func size(for slot: Int, at milliseconds: UInt64) -> AppendWindow.Size {
        window.size(for: slot, isFlushBehind: false, at: time(milliseconds))
    }

    @Test mutating func `the window is narrow for 200 ms after another member has written`() {
        window.recordWrite(by: 1, at: time(0))
        #expect(size(for: 1, at: 0) == wide)
        window.recordWrite(by: 2, at: time(100))
        #expect(size(for: 1, at: 100) == narrow)
        for moment: UInt64 in [200, 250] { window.recordWrite(by: 1, at: time(moment)) }
        #expect([size(for: 1, at: 299), size(for: 1, at: 300)] == [narrow, wide])
    }

    @Test mutating func `the narrow window follows the shortest recent sync`() {
        func sync(_ milliseconds: UInt64, at moment: UInt64) -> Int {
            window.recordSync(nanoseconds: milliseconds * 1_000_000, at: time(moment))
            window.recordWrite(by: 2, at: time(moment))
            return size(for: 1, at: moment).bytes
        }
        let sizes = [sync(8, at: 0), sync(4, at: 1), sync(400, at: 10_000), sync(400, at: 20_000)]
        #expect(sizes == [500_000, 250_000, 250_000, 8 << 20])
    }

    @Test func `a member whose flush is behind gets a smaller window, even if it writes alone`() {
        #expect(window.size(for: 1, isFlushBehind: true, at: time(0)).bytes == 1 << 20)
    }

    @Test func `a window that is not empty admits at least one command`() {
        #expect(narrow.commandsThatFit(of: 100, bytes: 10_000) == 100)
        #expect(narrow.commandsThatFit(of: 1_000, bytes: 10_000) == 512)
        #expect(narrow.commandsThatFit(of: 100, bytes: 512 << 10) == 25)
        #expect(narrow.commandsThatFit(of: 1, bytes: 8 << 20) == 1)
        #expect(AppendWindow.Size(bytes: 0, entries: 5).commandsThatFit(of: 1, bytes: 10) == 0)
    }
}
