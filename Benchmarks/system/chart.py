"""Draws the throughput of Flotilla and Ra against the number of clusters, as SVG."""

import statistics
from typing import Any

IN_FLIGHT = 1000
WIDTH, HEIGHT = 640, 320
# The edges of the area that has the bars.
LEFT, RIGHT, TOP, BOTTOM = 20, 620, 70, 280
BAR_WIDTH = 56
COLORS = {"flotilla": "#0b62a4", "ra": "#e08214"}


def text(x: float, y: float, content: str, anchor: str = "middle") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{content}</text>'


def box(x: float, y: float, width: float, height: float, color: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.0f}" height="{height:.0f}" fill="{color}"/>'


def draw(rows: list[dict[str, Any]]) -> str | None:
    """A pair of bars for each of Ra's rows with 1,000 puts in flight. Without such a row there is no chart."""
    shown = [row for row in rows if row["peer"] == "ra" and row["in_flight"] == IN_FLIGHT]
    if not shown:
        return None
    rates = {
        row["clusters"]: {name: statistics.median(pair[name]["throughput"] for pair in row["pairs"]) for name in COLORS}
        for row in shown
    }
    highest = max(rate for both in rates.values() for rate in both.values())
    parts = [box(0, 0, WIDTH, HEIGHT, "white"), text(LEFT, 26, f"Puts a second, {IN_FLIGHT:,} in flight", "start")]
    for line, (name, label) in enumerate((("flotilla", "Flotilla"), ("ra", shown[0]["version"]))):
        parts.append(box(RIGHT - 200, 14 + 22 * line, 14, 14, COLORS[name]))
        parts.append(text(RIGHT - 180, 26 + 22 * line, label, "start"))
    for place, (clusters, both) in enumerate(sorted(rates.items())):
        middle = LEFT + (RIGHT - LEFT) * (place + 0.5) / len(rates)
        parts.append(text(middle, BOTTOM + 24, f"{clusters:,} cluster{'s' if clusters > 1 else ''}"))
        for left, (name, rate) in zip((middle - BAR_WIDTH - 2, middle + 2), both.items(), strict=True):
            height = (BOTTOM - TOP) * rate / highest
            parts.append(box(left, BOTTOM - height, BAR_WIDTH, height, COLORS[name]))
            parts.append(text(left + BAR_WIDTH / 2, BOTTOM - height - 6, f"{round(rate, -2):,.0f}"))
    parts.append(box(LEFT, BOTTOM, RIGHT - LEFT, 1, "gray"))
    size = f'width="{WIDTH}" height="{HEIGHT}" viewBox="0 0 {WIDTH} {HEIGHT}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="14">'
    return "\n".join([head, *parts, "</svg>", ""])
