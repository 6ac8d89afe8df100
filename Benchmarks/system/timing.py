"""The durations of the loads, in seconds. Flotilla and its peers use the same durations."""

# The load runs for this long on a fresh fleet before the measurement begins.
WARM_UP_SECONDS = 1
# Long enough for a write load to fill several files of the write-ahead log.
SECONDS = 20
# For the rows that compare one cluster with many clusters. Small clusters write no segments until many files are full.
LONG_SECONDS = 60
