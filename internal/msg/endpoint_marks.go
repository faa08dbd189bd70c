package msg

import (
	"strconv"
	"strings"
)

// EndpointMarks describes the endpoints of a feed's key. The content type of its root stores them, so that a survey
// reads no fields.
type EndpointMarks struct {
	Off                       bool // the key has ConditionPaused in a list, and counts in Tally.Waiting of its kind
	Restored, Failing, Paused int  // endpoints
	Missed                    int  // entries
}

// The parts of the content type. Release 0.4.0 knows only offMark, at the end.
const (
	markedType   = "application/x-protobuf"
	offMark      = "; halted=1"
	restoredMark = "; restored="
	missedMark   = "; missed="
	failingMark  = "; failing="
	pausedMark   = "; paused="
)

// ContentType returns the content type of the root.
func (m EndpointMarks) ContentType() string {
	contentType := markedType
	if m.Off {
		contentType += offMark
	}
	return contentType + markOf(restoredMark, m.Restored) + markOf(missedMark, m.Missed) + markOf(failingMark, m.Failing) + markOf(pausedMark, m.Paused)
}

func markOf(name string, count int) string {
	if count == 0 {
		return ""
	}
	return name + strconv.Itoa(count)
}

// EndpointMarksOf is the inverse of EndpointMarks.ContentType. It returns the zero value for other content types.
func EndpointMarksOf(contentType string) EndpointMarks {
	marks, isMarked := strings.CutPrefix(contentType, markedType)
	if !isMarked || marks == "" {
		return EndpointMarks{}
	}
	return EndpointMarks{
		Off:      strings.HasPrefix(marks, offMark),
		Restored: countOfMark(marks, restoredMark),
		Missed:   countOfMark(marks, missedMark),
		Failing:  countOfMark(marks, failingMark),
		Paused:   countOfMark(marks, pausedMark),
	}
}

func countOfMark(marks, name string) int {
	_, rest, found := strings.Cut(marks, name)
	if !found {
		return 0
	}
	digits, _, _ := strings.Cut(rest, ";")
	count, _ := strconv.Atoi(digits) // 0 unless markOf has written it
	return count
}
