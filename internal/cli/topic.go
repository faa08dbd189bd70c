package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

var topicList = operatorList{
	request: operations.ListTopics.At(), header: "TOPIC\tEVENTS\tSUBSCRIPTIONS\tLAG\tMAX AGE\tPROBLEM", empty: "there are no topics",
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.TopicPage) ([]answer.ListedTopic, string) { return p.Topics, p.Next }, func(t *answer.ListedTopic) string {
			return fmt.Sprintf("%s\t%d\t%d\t%d\t%s\t%s", printable(t.Name), t.Events, t.Subscriptions, t.Lag, cmp.Or(t.MaxAge, "-"), cmp.Or(reason(t.Problem), "-"))
		})
	},
}

func (c *commands) topic() *cobra.Command {
	cmd := c.operatorCommand(topicList, &cobra.Command{
		Use: "topic", Short: "List the topics; read, publish or erase events; set subscriptions",
		Long: "A topic is a durable stream of events. Without a command, list the topics.\nLAG is the number of events that the slowest subscription has not received.",
	}, "list, show, events, publish, erase, delete, set, subscribe, unsubscribe or skip")
	cmd.AddCommand(c.topicEvents(), c.publishInTopic(), c.eraseInTopic(), c.deleteTopic(), c.setTopic(), c.subscribe(),
		&cobra.Command{Use: "show NAME", Short: "Print a topic with its subscriptions", Args: positional(1, "NAME"), RunE: c.showTopic},
		&cobra.Command{Use: "unsubscribe NAME SUBSCRIPTION", Short: "Delete a subscription", Args: positional(2, "NAME", "SUBSCRIPTION"), RunE: c.unsubscribe},
		&cobra.Command{Use: "skip NAME SUBSCRIPTION", Short: "Make a dead letter of the event at which a URL fails", Args: positional(2, "NAME", "SUBSCRIPTION"), RunE: c.skipInTopic})
	return cmd
}

const topicAdvice = "holdfast topic list shows all topics"

// checkTopic returns an error for a topic that does not exist, whose name may be misspelt.
func (c *commands) checkTopic(cmd *cobra.Command, name string) error {
	_, err := c.exchange(cmd.Context(), operations.DescribeTopic.At(name))
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Code == msg.CodeNotFound {
		return &advisedError{err, topicAdvice}
	}
	return nil // a token for its events may not describe the topic
}

func (c *commands) showTopic(cmd *cobra.Command, arguments []string) error {
	_, err := printTable(c, cmd, operations.DescribeTopic.At(arguments[0]), func(to io.Writer, t *answer.Topic) {
		printPairs(to, "topic", printable(arguments[0]), "events", t.Events(), "bytes", t.Bytes, "first", t.First, "next", t.Next, "max age", t.MaxAge, "problem", t.Overdue)
		if len(t.Subscriptions) > 0 {
			fmt.Fprintln(to, "\nSUBSCRIPTION\tRECEIVER\tNEXT\tLAG\tPROBLEM")
		}
		for _, s := range t.Subscriptions {
			receiver := cmp.Or(withReceipt(s.URL, s.Receipt), "-")
			if s.Kind != "" {
				receiver = strings.Join([]string{s.Kind, cmp.Or(s.Key, "*"), s.Handler}, "/")
			}
			fmt.Fprintf(to, "%s\t%s\t%d\t%d\t%s\n", printable(s.Name), printable(receiver), s.Next, t.Lag(s), cmp.Or(reason(s.Problem), "-"))
		}
	})
	return adviseOnTarget(err, topicAdvice)
}

func (c *commands) topicEvents() *cobra.Command {
	cmd := &cobra.Command{
		Use: "events NAME", Short: "Print the events that a topic keeps, from the oldest", Args: positional(1, "NAME"),
		Long:    "Print the events that a topic keeps, from the oldest. With --json, each line is a page of whole events.",
		Example: "  holdfast topic events paid --subject ada",
	}
	cmd.Flags().String("subject", "", "only the events with this `key`")
	cmd.Flags().Uint64("from", 0, "`number` of the first event")
	limit := cmd.Flags().Int("limit", translate.ListLimitDefault, fmt.Sprintf("maximum `number` of events in a page, from 1 to %d", translate.ListLimitMax))
	all := cmd.Flags().Bool("all", false, "print all pages")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *limit < 1 || *limit > translate.ListLimitMax {
			return usagef("--limit is %d, want a number from 1 to %d", *limit, translate.ListLimitMax)
		}
		if err := c.checkTopic(cmd, arguments[0]); err != nil {
			return err
		}

		query := changedFlags(cmd, "subject", "from")
		query.Set("limit", strconv.Itoa(*limit))
		for first := true; ; first = false { // until the last page
			page, err := printTable(c, cmd, operations.ReadEvents.At(arguments[0]).WithQuery(query),
				func(to io.Writer, page *answer.EventPage) { c.printEvents(to, page, first) })
			if err != nil || !page.More || (c.json && !*all) {
				return err
			}
			if !*all {
				fmt.Fprintf(c.process.Stderr, "more events follow: use --from %d or --all\n", page.Next)
				return nil
			}
			query.Set("from", strconv.FormatUint(page.Next, 10))
		}
	}
	return cmd
}

func (c *commands) printEvents(to io.Writer, page *answer.EventPage, first bool) {
	switch {
	case first && len(page.Events) == 0 && !page.More:
		fmt.Fprintln(c.process.Stderr, "there are no such events")
	case first:
		fmt.Fprintln(to, "NUMBER\tTIME\tTYPE\tSUBJECT\tDATA")
	}
	for _, e := range page.Summaries() {
		fmt.Fprintf(to, "%d\t%s\t%s\t%s\t%s\n", e.Number, cmp.Or(printable(e.Time), "-"), printable(e.Type), cmp.Or(printable(e.Subject), "-"), cut(compact(e.Data), reasonMax, false))
	}
}
