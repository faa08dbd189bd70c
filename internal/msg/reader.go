package msg

import "strconv"

// ReaderQueues is the format that has tickets, time zones, plans, stored schedules, sources and sinks.
const ReaderQueues = 2

// ReaderRows is the format that keeps state as rows in files, in place of checkpoints.
const ReaderRows = 3

// ReaderNewest is the newest format that this version reads.
const ReaderNewest = ReaderRows

// ReaderAnnounced is the number that a node announces in place of its newest format, so that others can tell it from
// release 0.3.0. No data has this number, and the next format must be above it (docs/adr/0096).
const ReaderAnnounced = ReaderNewest + 1

// ReaderBucket is the format of a cluster's tables when its files are in a bucket. Its data has ReaderNewest, and so does an
// export. The next format must be above it.
const ReaderBucket = 5

// ReaderName returns the words for a format or for ReaderAnnounced in an error.
func ReaderName(reader int) string {
	if reader == ReaderAnnounced {
		return "this feature"
	}
	return "format " + strconv.Itoa(reader)
}
