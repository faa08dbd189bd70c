package client

import (
	"net/url"
	"strconv"
)

// Erase removes all that is stored about the entity or workflow Kind and Key, and returns
// {"kind","key","found","children","spared","older_answers","source_records","left"}. It needs the role operate.
const Erase Operation = "erase"

// EraseRuns is Erase for each run of the workflow Kind whose attribute Handler has the JSON in Body, and returns
// {"matched","done","failed","failures","not_begun","spared","source_records","left"}. A repeat selects the runs again.
// In a program with other applications, one with the same idempotency key also selects those that it has erased.
const EraseRuns Operation = "erase_runs"

func (to *call) eraseRuns(r Request) error {
	if err := checkSegment("workflow", r.Kind); err != nil {
		return err
	}
	to.target.Query = url.Values{"name": {r.Kind}, "attribute": {r.Handler + "=" + string(r.Body)}, "until": {"0s"}, "children": {strconv.FormatBool(r.Children)}}
	return to.setHeaders(r)
}

func (to *call) erase(r Request) error {
	if r.Children {
		to.target.Query = url.Values{"children": {"true"}}
	}
	return to.setHeaders(r)
}
