package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

var lockList = operatorList{
	request: operations.ListLocks.At(), header: "KIND\tKEY\tMODE\tWAITING\tSINCE\tHOLDERS", empty: "no key is locked",
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.LockPage) ([]answer.Lock, string) { return p.Locks, p.Next }, lockRow)
	},
}

func lockRow(l *answer.Lock) string {
	var holders []string
	mode, since := "exclusive", ""
	for n, h := range l.Holders {
		holders = append(holders, h.Workflow+"/"+h.ID)
		if h.Shared {
			mode = "shared"
		}
		if n == 0 {
			since = clock(h.Since)
		}
	}
	return fmt.Sprintf("%s\t%s\t%s\t%d\t%s\t%s", printable(l.Kind), printable(l.Key), mode, l.Waiting, since, cell(strings.Join(holders, " ")))
}

func (c *commands) locks() *cobra.Command {
	cmd := c.operatorCommand(lockList, &cobra.Command{
		Use:   "locks",
		Short: "List or release the keys that workflows hold",
		Long: "List or release the keys that workflows hold. Other requests to such a key wait. For\n" +
			"kinds with an affinity, KIND is the affinity. Without a command, list the keys.\n\n" +
			"A lock ends with the run that holds it. Describe that run first, then cancel or\n" +
			"terminate it if necessary.",
		Example: "  holdfast locks\n  holdfast locks release account alice",
	}, "list or release")
	cmd.AddCommand(c.operatorAction("release KIND KEY", "Release a lock; later requests of its holders to the key are refused", releaseLock))
	return cmd
}

var releaseLock = action{operations.ReleaseLock, "released", "holdfast locks lists the locked keys"}
