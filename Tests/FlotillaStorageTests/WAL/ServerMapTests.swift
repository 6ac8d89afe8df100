import FlotillaWire
import Testing

@testable import FlotillaStorage

@Suite struct ServerMapTests {
    /// With few keys, the keys collide often and probing wraps around the end of the table. With many keys, the table
    /// has to grow.
    @Test(arguments: [3, 12, 700] as [UInt64]) func `a map behaves like a dictionary`(keys: UInt64) {
        var map = ServerMap<Int>()
        var model: [ServerUID: Int] = [:]
        var state = keys
        for step in 0..<6_000 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            let uid = ServerUID(high: 0, low: (state >> 33) % keys)
            if step % 1_400 == 1_399 {
                map.removeAll()
                model.removeAll()
            }
            switch (state >> 20) % 5 {
            case 0: (map[uid], model[uid]) = (nil, nil)
            case 1:
                let isKnown = map.update(uid) { $0 += 1 }
                #expect(isKnown == (model[uid] != nil))
                model[uid]? += 1
            case 2:
                #expect(map.add(step, ifNew: uid) == model[uid])
                model[uid] = model[uid] ?? step
            default: (map[uid], model[uid]) = (step, step)
            }
            #expect(map[uid] == model[uid] && map.contains(uid) == (model[uid] != nil) && map.count == model.count)
        }
        #expect(model.allSatisfy { map[$0.key] == $0.value })
        #expect(map.values.sorted() == model.values.sorted())
    }
}
