package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) queues() *cobra.Command {
	list := func(to io.Writer, all *answer.Queues) { printQueues(to, all.Queues...) }
	cmd := summaryCommand(c, operations.ListQueues, "queues", "List the queues; show, limit or pause one", list)
	listing := summaryCommand(c, operations.ListQueues, "queues", "List the queues", list)
	listing.Use = "list"
	cmd.AddCommand(listing, c.showQueue(), c.setQueue(), c.resetQueue(), c.revokePermit(),
		c.queueAction(operations.PauseQueue, "pause", "Let a queue grant no permits; work that has one still begins"),
		c.queueAction(operations.ResumeQueue, "resume", "End the pause of a queue"))
	return cmd
}

// queuePart selects the limits of a queue that a command is about.
type queuePart struct {
	key     string
	eachKey bool
}

func (p *queuePart) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.key, "key", "", "the limits of this `key` (default: those of the queue in total)")
	cmd.Flags().BoolVar(&p.eachKey, "each-key", false, "the default limits of all keys")
}

// queueRows has the rows of an operation on a queue in total, on the defaults of its keys, and on one key.
type queueRows struct{ total, eachKey, key *operations.Row }

var (
	overrideLimits = queueRows{operations.SetQueue, operations.SetQueueKeys, operations.SetQueueKey}
	resetLimits    = queueRows{operations.ResetQueue, operations.ResetQueueKeys, operations.ResetQueueKey}
	showLimits     = queueRows{operations.DescribeQueue, operations.ListQueueKeys, operations.DescribeQueueKey}
)

func (p *queuePart) request(cmd *cobra.Command, name string, rows queueRows) (r operations.Request, _ error) {
	switch keyed := cmd.Flags().Changed("key"); {
	case keyed && p.eachKey:
		return r, usagef("--key and --each-key exclude each other")
	case keyed:
		if err := client.CheckKey(p.key); err != nil {
			return r, usagef("invalid --key: %v", err)
		}
		return rows.key.At(name, p.key), nil
	case p.eachKey:
		return rows.eachKey.At(name), nil
	}
	return rows.total.At(name), nil
}

// changeQueue sends a request whose answer describes a queue or a key.
func (c *commands) changeQueue(cmd *cobra.Command, p *queuePart, name string, rows queueRows, body []byte) error {
	r, err := p.request(cmd, name, rows)
	if err != nil {
		return err
	}
	_, err = printTable(c, cmd, r.WithBody(body), func(to io.Writer, a *answer.Queue) {
		if p.eachKey {
			fmt.Fprintf(to, "each key: %s\n", queueLimitsText(&a.QueueLimits, a.Overridden))
		} else {
			printQueues(to, *a)
		}
		for _, warning := range a.Warnings {
			fmt.Fprintln(c.process.Stderr, "warning:", printable(warning))
		}
	})
	return err
}

func (c *commands) setQueue() *cobra.Command {
	var p queuePart
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Override limits of a queue or of its keys", Args: positional(1, "NAME"),
		Long: "Override limits of a queue or of its keys. Other limits stay as they are, and 0 is no limit.\n" +
			"An override lasts until reset, also across deployments. A lower limit stops nothing that runs.",
		Example: "  holdfast queues set mail --concurrency 100\n  holdfast queues set mail --each-key --rate 10 --per 1s\n" +
			"  holdfast queues set mail --key acme --concurrency 5 --weight 3",
	}
	p.register(cmd)
	limits := addLimitFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		body, err := limits()
		if err != nil {
			return err
		}
		if body == nil {
			return errNoLimit()
		}
		return c.changeQueue(cmd, &p, arguments[0], overrideLimits, body)
	}
	return cmd
}

func errNoLimit() error { return usagef("no limit is given: add one, such as --concurrency 10") }

// addLimitFlags adds the flags of limits to a command. The result returns the given ones in JSON, or nil for none.
func addLimitFlags(cmd *cobra.Command) func() ([]byte, error) {
	flags := cmd.Flags()
	counts := map[string]*int{
		"concurrency": flags.Int("concurrency", 0, "`number` of running attempts, or unfinished runs"),
		"backlog":     flags.Int("backlog", 0, "`number` of waiting tickets"),
		"weight":      flags.Int("weight", 0, "`share` of a key; 0 means 1"),
	}
	rate := flags.String("rate", "", "`rate` of starts, such as 5/s or 100/10min, or their number in every window of --per")
	periods := map[string]*time.Duration{
		"per":          flags.Duration("per", 0, "length of the window of --rate"),
		"debounce":     flags.Duration("debounce", 0, "time that a key must be quiet"),
		"debounce-max": flags.Duration("debounce-max", 0, "longest wait for a quiet key"),
	}

	return func() ([]byte, error) {
		limits := map[string]any{}
		for name, n := range counts {
			if flags.Changed(name) {
				limits[name] = *n
			}
		}
		for name, d := range periods {
			if flags.Changed(name) {
				limits[strings.ReplaceAll(name, "-", "_")] = d.String()
			}
		}
		if flags.Changed("rate") {
			if err := addRate(limits, *rate); err != nil {
				return nil, err
			}
		}

		if len(limits) == 0 {
			return nil, nil
		}
		return json.Marshal(limits)
	}
}

// addRate adds the value of --rate to the other limits.
func addRate(limits map[string]any, text string) error {
	count, per, err := spelling.Rate(text)
	switch {
	case err != nil:
		return usagef("--rate is %.100q: %v", text, err)
	case per > 0 && limits["per"] != nil:
		return usagef("--rate %s has a period: leave --per out", text)
	case per > 0 && count > 0:
		limits["per"] = per.String()
	}
	limits["rate"] = count
	return nil
}

func (c *commands) resetQueue() *cobra.Command {
	var p queuePart
	cmd := &cobra.Command{
		Use: "reset NAME", Short: "Remove the overrides of a queue in total, of all keys, or of one key", Args: positional(1, "NAME"),
		Example: "  holdfast queues reset mail --key acme",
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return c.changeQueue(cmd, &p, arguments[0], resetLimits, nil)
		},
	}
	p.register(cmd)
	return cmd
}

func (c *commands) postToQueue(cmd *cobra.Command, r operations.Request) error {
	_, err := printTable(c, cmd, r, func(to io.Writer, a *answer.Queue) { printQueues(to, *a) })
	return err
}

func (c *commands) queueAction(row *operations.Row, action, short string) *cobra.Command {
	return &cobra.Command{Use: action + " NAME", Short: short, Args: positional(1, "NAME"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return c.postToQueue(cmd, row.At(arguments[0]))
		}}
}

func (c *commands) revokePermit() *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME PERMIT", Short: "Free the permit of a function that is stuck", Args: positional(2, "NAME", "PERMIT"),
		Long: "Free the permit of a function that is stuck. The function is not stopped, so more may run than\n" +
			"the limit allows. holdfast queues show lists the permits.",
		Example: "  holdfast queues revoke mail order/17@803.2",
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return c.postToQueue(cmd, operations.RevokePermit.At(arguments[0]).WithQuery(url.Values{"permit": arguments[1:]}))
		},
	}
}

func (c *commands) showQueue() *cobra.Command {
	var p queuePart
	cmd := &cobra.Command{
		Use: "show NAME", Short: "Print a queue with its busiest keys and its permits", Args: positional(1, "NAME"),
		Long:    "Print a queue with its busiest keys and its permits, or one key with its permits. With --json, each is a line.",
		Example: "  holdfast queues show mail\n  holdfast queues show mail --key acme",
	}
	cmd.Flags().StringVar(&p.key, "key", "", "print only this `key`")
	limit := cmd.Flags().Int("limit", 20, "maximum `number` of keys, and of permits")
	after := cmd.Flags().String("after", "", "print the permits after this `permit`")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *limit < 1 || *limit > translate.ListLimitMax {
			return usagef("--limit is %d: want 1 to %d", *limit, translate.ListLimitMax)
		}

		query := url.Values{"limit": {strconv.Itoa(*limit)}}
		err := c.changeQueue(cmd, &p, arguments[0], showLimits, nil)
		if p.key != "" {
			query.Set("key", p.key)
		} else if err == nil {
			_, err = printTable(c, cmd, operations.ListQueueKeys.At(arguments[0]).WithQuery(query), printQueueKeys)
		}
		query.Set("after", *after)
		if err == nil {
			_, err = printTable(c, cmd, operations.ListPermits.At(arguments[0]).WithQuery(query), printPermits)
		}
		return err
	}
	return cmd
}

// printQueues prints queues, or keys of one.
func printQueues(to io.Writer, list ...answer.Queue) {
	title := "QUEUE"
	if len(list) > 0 && list[0].Key != nil {
		title = "KEY"
	}
	fmt.Fprintln(to, title+"\tRUNNING\tWAITING\tOLDEST\tSTATE\tLIMITS")

	for _, a := range list {
		name, oldest, state := a.Name, "-", cmp.Or(obstacles[a.Why], a.Why, "open")
		if a.Key != nil {
			name = keyText(*a.Key)
		}
		if a.Waiting > 0 {
			oldest = clock(a.Oldest)
		}
		if a.Waiting > 0 && a.Why == "" {
			state = "at limits of its keys"
		}
		if a.Paused {
			state = "paused"
		}
		if a.Removed && msg.IsServiceQueue(a.Name) {
			state += ", removed"
		} else if a.Removed {
			state += ", not in the code"
		}

		fmt.Fprintf(to, "%s\t%d\t%d\t%s\t%s\t%s\n", name, a.Running, a.Waiting, oldest, state, allLimitsText(&a))
	}
}

func printQueueKeys(to io.Writer, keys *answer.QueueKeys) {
	fmt.Fprintf(to, "\neach key: %s\n", queueLimitsText(&keys.QueueLimits, keys.Overridden))
	if len(keys.Keys) > 0 {
		printQueues(to, keys.Keys...)
	}
	if keys.Count > len(keys.Keys) {
		fmt.Fprintf(to, "and %d more keys\n", keys.Count-len(keys.Keys))
	}
}

func printPermits(to io.Writer, page *answer.PermitPage) {
	if len(page.Permits) > 0 {
		fmt.Fprintln(to, "\nPERMIT\tKEY\tACTIVITY\tSINCE")
	}
	for _, p := range page.Permits {
		stands := ""
		if p.Stands != "" {
			stands = "; the run is " + p.Stands
		}
		fmt.Fprintf(to, "%s\t%s\t%s\t%s\n", printable(p.ID), keyText(p.Key), cmp.Or(p.Activity, "-"), clock(p.Since)+stands)
	}
	if page.Next != "" {
		fmt.Fprintf(to, "the next permits have --after %s\n", printable(page.Next))
	}
}

func keyText(key string) string {
	if key == "" {
		return `""`
	}
	return printable(key)
}

// allLimitsText returns the limits of a queue in total and for each key.
func allLimitsText(a *answer.Queue) string {
	text := queueLimitsText(&a.QueueLimits, a.Overridden)
	if a.PerKey != nil {
		text += "; each key: " + queueLimitsText(&a.PerKey.QueueLimits, a.PerKey.Overridden)
	}
	return strings.TrimPrefix(text, "none; ")
}

func queueLimitsText(l *answer.QueueLimits, overridden []string) string {
	var words []string
	count := func(name string, n *int) {
		if n != nil {
			words = append(words, name+" "+strconv.Itoa(*n))
		}
	}
	count("concurrency", l.Concurrency)
	if l.Rate != nil && l.Per != nil {
		words = append(words, fmt.Sprintf("rate %d per %s", *l.Rate, *l.Per))
	}
	count("backlog", l.Backlog)
	count("weight", l.Weight)
	if l.Debounce != nil && l.DebounceMax != nil {
		words = append(words, "debounce "+*l.Debounce+" up to "+*l.DebounceMax)
	} else if l.Debounce != nil {
		words = append(words, "debounce "+*l.Debounce)
	}
	text := cmp.Or(strings.Join(words, ", "), "none")
	if len(overridden) > 0 {
		text += " (overridden: " + strings.Join(overridden, ", ") + ")"
	}
	return text
}

// obstacles has the words for the reasons why a ticket waits.
var obstacles = map[string]string{
	"concurrency": "at the queue's concurrency", "key_concurrency": "at the key's concurrency",
	"rate": "at the queue's rate", "key_rate": "at the key's rate", "debounce": "waiting for a quiet key",
	"undeclared": "its limits are unknown: deploy code that declares it, or resume it",
}

// queuedText returns the place of a ticket in words.
func queuedText(q *client.Queued) string {
	text := "waits in queue " + q.Queue
	if q.Key != "" {
		text += ", key " + printable(q.Key)
	}
	if q.Farther {
		text += fmt.Sprintf(", behind position %d", q.Position)
	} else if q.Position > 0 {
		text += fmt.Sprintf(", position %d", q.Position)
	}
	if q.Why != "" {
		text += ": " + cmp.Or(obstacles[q.Why], q.Why)
	}
	return text
}
