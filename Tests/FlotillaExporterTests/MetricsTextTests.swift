import Testing

@testable import FlotillaServing

@Suite struct MetricsTextTests {
    @Test func `the samples of a metric are grouped under one HELP line`() {
        var text = MetricsText(.prometheus)
        text.add("a_total", .counter, "Counts a.", [("node", "n1")], 1)
        text.add("b", .gauge, "Is b.", [], 0.25)
        text.add("a_total", .counter, "ignored", [("node", "n2")], 2)
        #expect(
            text.text == """
                # HELP a_total Counts a.
                # TYPE a_total counter
                a_total{node="n1"} 1
                a_total{node="n2"} 2
                # HELP b Is b.
                # TYPE b gauge
                b 0.25

                """)
    }

    @Test func `OpenMetrics omits _total from a counter's family name and ends with EOF`() {
        var text = MetricsText(.openMetrics)
        text.add("a_total", .counter, "Counts a.", [], 1)
        #expect(text.text == "# HELP a Counts a.\n# TYPE a counter\na_total 1\n# EOF\n")
        #expect(
            MetricsText.Format(accept: "application/openmetrics-text;version=1.0.0,text/plain;q=0.5") == .openMetrics)
        #expect(
            MetricsText.Format(accept: "text/plain") == .prometheus && MetricsText.Format(accept: nil) == .prometheus)
    }

    @Test func `histogram buckets are cumulative`() {
        var text = MetricsText(.prometheus)
        text.add(
            "t_seconds", histogram: "Takes.", [("node", "n")], bounds: [0.001, 0.5], counts: [2, 3, 4], sum: 12.5)
        #expect(
            text.text.split(separator: "\n").suffix(5).joined(separator: "\n") == """
                t_seconds_bucket{node="n",le="0.001"} 2
                t_seconds_bucket{node="n",le="0.5"} 5
                t_seconds_bucket{node="n",le="+Inf"} 9
                t_seconds_sum{node="n"} 12.5
                t_seconds_count{node="n"} 9
                """)
    }

    @Test func `newlines, quotes and backslashes in help texts and labels are escaped`() {
        var text = MetricsText(.prometheus)
        text.add("a", .gauge, "One\nline \\ of help.", [("cluster", "q\"u\\o\nte")], .infinity)
        #expect(
            text.text == "# HELP a One\\nline \\\\ of help.\n# TYPE a gauge\na{cluster=\"q\\\"u\\\\o\\nte\"} +Inf\n")
    }

    @Test func `special characters are escaped even if they are part of a longer grapheme cluster`() {
        var text = MetricsText(.openMetrics)
        text.add("a", .gauge, "\"\r\n", [("cluster", "\"\u{301}\\\u{301}")], 1)
        let expected = "# HELP a \\\"\r\\n\n# TYPE a gauge\na{cluster=\"\\\"\u{301}\\\\\u{301}\"} 1\n# EOF\n"
        #expect(Array(text.text.utf8) == Array(expected.utf8))
    }

    @Test func `an OpenMetrics counter keeps _total if a gauge has the shorter name`() {
        var text = MetricsText(.openMetrics)
        text.add("a_total", .counter, "", [], 1)
        text.add("a", .gauge, "", [], 1)
        let types = text.text.split(separator: "\n").filter { $0.hasPrefix("# TYPE") }
        #expect(types == ["# TYPE a_total unknown", "# TYPE a gauge"])
    }
}
