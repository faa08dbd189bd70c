//go:build integration

package consoletest

import "testing"

func TestOverviewLeadsToASignalWithoutARunAndEndsIt(t *testing.T) {
	t.Parallel()
	s := serve(t)
	must(0, leave.Submit(s.client, "<b>typo", "bye"))
	list := s.until("/ui/", "visit/<b>typo").follow("visit/&lt;b&gt;typo").has("1 item waits").has("for its run, which has not started")
	list.press("End…", "").has("kept as a dead letter").confirm("").has("Ended the work at").has("No accepted work waits here")
	s.until("/ui/stuck", "visit: 1 dead letter").follow("waits").has("No accepted work waits")
}
