import FlotillaWire
import Testing

@testable import FlotillaNode

@Suite struct ResourceUseTests {
    @Test func `the lowest limit of a control group and of those above it counts`() {
        let files = [
            "/proc/self/cgroup": "0::/system.slice/flotilla.service\n",
            "/sys/fs/cgroup/system.slice/memory.max": "2000\n",
            "/sys/fs/cgroup/system.slice/flotilla.service/memory.max": "max\n", "/sys/fs/cgroup/memory.max": "3000\n",
        ]
        #expect(ResourceUse.limitOfControlGroup { files[$0] } == 2_000)
        #expect(ResourceUse.limitOfControlGroup { $0.hasPrefix("/proc") ? files[$0] : "max\n" } == nil)
    }

    @Test func `a container with the first version of control groups finds its limit at the root`() {
        let files = [
            "/proc/self/cgroup": "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "4096\n",
        ]
        #expect(ResourceUse.limitOfControlGroup { files[$0] } == 4_096)
    }

    @Test func `a disk that can't be measured has no values`() throws {
        let use = ResourceUse.measure(dataDirectory: #filePath, logDirectory: #filePath + "/none")
        let disk = try #require(use.dataDisk)
        #expect(disk.freeBytes <= disk.bytes && use.values.contains(NamedValue("disk_bytes", disk.bytes)))
        #expect(!use.values.contains { $0.name.hasPrefix("wal_") })
        #expect(try use.residentBytes ?? 0 < #require(use.memoryLimitBytes))
    }
}
