package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

var waitingFilters = []string{"kind", "key", "for", "find", "since", "until"}

var waitingList = operatorList{
	request: operations.ListWaiting.At(), header: "KIND\tKEY\tID\tWORK\tINPUT\tSINCE\tSTATE", empty: "no message, start or activity waits",
	filters: append([]string{"order"}, waitingFilters...),
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.WaitingPage) ([]answer.Item, string) { return p.Waiting, p.Next }, itemRow)
	},
}

func (c *commands) waiting() *cobra.Command {
	cmd := c.operatorCommand(waitingList, &cobra.Command{
		Use:   "waiting",
		Short: "List or end accepted messages and activities that have not taken effect",
		Long: "List or end accepted work that has not taken effect: messages, signals, activities, and\n" +
			"runs that have not begun. Without a command, list it, the oldest first.\n\n" +
			"The command end works even after the work's code is removed. It makes a dead letter of a message or a sent\n" +
			"activity, terminates a run, and interrupts a running attempt. A caller that waits gets an error.",
		Example: "  holdfast waiting --for start\n  holdfast waiting end bill acme/typo 17",
	}, "list or end")
	cmd.AddCommand(c.operatorAction("end KIND KEY ID", "End a waiting message, activity or run", endItem))
	return cmd
}

var endItem = action{operations.EndItem, "ended", "holdfast waiting lists the work with its IDs"}

func itemRow(i *answer.Item) string {
	since := "unknown"
	if !i.Since.IsZero() {
		since = clock(i.Since)
	}
	work := strings.TrimSpace(strings.ReplaceAll(i.Type, "_", " ") + " " + i.Name)
	if i.Request {
		work = "request " + i.Name
	}
	if to := i.Remote; to != nil {
		work = fmt.Sprintf("%s of %s/%s", i.Name, to.Kind, to.Key)
	}
	return strings.Join([]string{printable(i.Kind), printable(i.Key), printable(i.ID), cell(work), cell(cmp.Or(i.Input, "-")), since, reason(itemState(i))}, "\t")
}

// itemState returns the reason why an item waits.
func itemState(i *answer.Item) string {
	text := i.For
	switch {
	case i.Queued != nil:
		text = queuedText((*client.Queued)(i.Queued))
	case i.Pool != "":
		text = "waits for a worker of pool " + i.Pool
	case !i.Expires.IsZero():
		text = "its run has not started; a dead letter at " + clock(i.Expires)
	case i.Remote != nil && i.Error != nil && i.Error.Code == msg.CodeOutcomeUnknown:
		return i.Error.Message // The request is in doubt, so no attempt follows.
	case i.Reason != "":
		text += ": " + i.Reason
	case !i.Due.IsZero():
		text = cmp.Or(map[string]string{"time": "delayed until", "start": "its run starts at"}[i.For], i.For+" at") + " " + clock(i.Due)
	}
	for _, h := range i.Holders {
		text += fmt.Sprintf("; by %s/%s", h.Kind, printable(h.Key))
	}
	if i.Error != nil {
		text += fmt.Sprintf("; attempt %d; last error: %s", i.Attempt, i.Error.Message)
	}
	return text
}
