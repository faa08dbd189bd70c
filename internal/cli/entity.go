package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// requestFlags are the flags of commands that run a handler.
type requestFlags struct {
	key     string
	headers []string
}

func (f *requestFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.key, "idempotency-key", "", "process requests with this `key` and the same input once")
	cmd.Flags().StringArrayVar(&f.headers, "header", nil, "metadata for the handler, as `NAME=VALUE`; may be repeated")
}

// request returns the request for the arguments KIND KEY HANDLER [JSON].
func (c *commands) request(f *requestFlags, arguments []string) (r client.Request, err error) {
	r = client.Request{Kind: arguments[0], Key: arguments[1], Handler: arguments[2], IdempotencyKey: f.key}
	for _, header := range f.headers {
		name, value, ok := strings.Cut(header, "=")
		if !ok {
			return r, usagef("--header is %q, want NAME=VALUE", header)
		}
		if r.Header == nil {
			r.Header = make(map[string]string)
		}
		r.Header[name] = value
	}
	r.Body, err = c.input(arguments[3:])
	return r, err
}

func (c *commands) call() *cobra.Command {
	var flags requestFlags
	var peek bool
	cmd := &cobra.Command{
		Use:   "call KIND KEY HANDLER [JSON]",
		Short: "Run a handler and print its output",
		Example: "  holdfast call counter visits add 1\n" +
			"  echo '{\"to\":\"bob\",\"amount\":5}' | holdfast call account alice transfer -",
		Args: positional(3, "KIND", "KEY", "HANDLER", "JSON"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			request, err := c.request(&flags, arguments)
			if err != nil {
				return err
			}
			if peek {
				request.Operation = client.Peek
			}
			reply, err := c.invoke(cmd.Context(), request)
			if err != nil {
				return err
			}
			return c.printBody(reply)
		},
	}
	flags.register(cmd)
	cmd.Flags().BoolVar(&peek, "peek", false, "read the last committed state without waiting for pending inputs")
	return cmd
}

func (c *commands) send() *cobra.Command {
	var flags requestFlags
	var delay time.Duration
	cmd := &cobra.Command{
		Use:     "send KIND KEY HANDLER [JSON]",
		Short:   "Send a request without waiting for its result, and print the invocation id",
		Example: "  holdfast send counter visits add 1 --delay 10s",
		Args:    positional(3, "KIND", "KEY", "HANDLER", "JSON"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			request, err := c.request(&flags, arguments)
			if err != nil {
				return err
			}
			if delay < 0 {
				return usagef("--delay is %v, it must not be negative", delay)
			}
			request.Operation, request.Delay = client.Submit, delay
			reply, err := c.invoke(cmd.Context(), request)
			if err != nil {
				return err
			}
			if c.json {
				return c.printBody(reply)
			}
			return c.print([]byte(reply.InvocationID))
		},
	}
	flags.register(cmd)
	cmd.Flags().DurationVar(&delay, "delay", 0, "start no earlier than after this time")
	return cmd
}

func (c *commands) get() *cobra.Command {
	return &cobra.Command{
		Use:   "get KIND KEY",
		Short: "Print the committed state of an entity",
		Args:  positional(2, "KIND", "KEY"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			reply, err := c.invoke(cmd.Context(), client.Request{Operation: client.Inspect, Kind: arguments[0], Key: arguments[1]})
			if err != nil {
				return err
			}
			if c.json {
				return c.printBody(reply)
			}
			return c.print(indented(reply.Body))
		},
	}
}

// indented returns indented JSON.
func indented(text []byte) []byte {
	var pretty bytes.Buffer
	if json.Indent(&pretty, text, "", "  ") != nil {
		return text
	}
	return pretty.Bytes()
}

func (c *commands) delete() *cobra.Command {
	return &cobra.Command{
		Use:   "delete KIND KEY",
		Short: "Delete the state and the reminders of an entity",
		Args:  positional(2, "KIND", "KEY"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			_, err := c.invoke(cmd.Context(), client.Request{Operation: client.Delete, Kind: arguments[0], Key: arguments[1]})
			return c.printDone(err, map[string]any{"kind": arguments[0], "key": arguments[1], "deleted": true})
		},
	}
}

func (c *commands) list() *cobra.Command {
	var after string
	var limit int
	var all, details bool
	cmd := &cobra.Command{
		Use:   "list KIND",
		Short: "Print the keys of a kind, in order",
		Long:  "Print the keys of a kind, in order. With --json, each line is a page as in the HTTP interface.",
		Args:  positional(1, "KIND"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if limit < 0 {
				return usagef("--limit is %d, it must not be negative", limit)
			}
			if details || cmd.Flags().Changed("prefix") {
				return c.printPages(cmd, entityList(arguments[0], details), &pages{after, cmp.Or(limit, translate.ListLimitDefault), all})
			}
			for {
				next, err := c.page(cmd, client.Request{Operation: client.List, Kind: arguments[0], After: after, Limit: limit})
				if err != nil || next == "" {
					return err
				}
				if !all {
					return c.reportNext(next)
				}
				after = next
			}
		},
	}
	cmd.Flags().StringVar(&after, "after", "", "print the keys after this `key`")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum `number` of keys in a page, up to 1000 (default 100)")
	cmd.Flags().BoolVar(&all, "all", false, "print all pages")
	cmd.Flags().BoolVar(&details, "details", false, "also print the version, the size, and the numbers and texts of the state")
	addFilters(cmd, []string{"prefix"})
	return cmd
}

// page prints a page of keys. It returns the last key if another page follows.
func (c *commands) page(cmd *cobra.Command, request client.Request) (next string, err error) {
	reply, err := c.invoke(cmd.Context(), request)
	if err != nil {
		return "", err
	}
	var page answer.KeyPage
	if err := json.Unmarshal(reply.Body, &page); err != nil {
		return "", fmt.Errorf("read the server's list: %w", err)
	}
	if c.json {
		return page.Next, c.printBody(reply)
	}
	for _, key := range page.Entities {
		if err := c.print([]byte(printable(key))); err != nil {
			return "", err
		}
	}
	return page.Next, nil
}

// printable returns a key unchanged or, if it has control characters or looks like a
// JSON string, as a JSON string.
func printable(key string) string {
	quoted, err := json.Marshal(key)
	if err != nil || !strings.ContainsFunc(key, terminal.IsControl) && !strings.HasPrefix(key, `"`) {
		return key
	}
	return string(quoted)
}

// reportNext writes to standard error how to print the next page.
func (c *commands) reportNext(next string) error {
	if !c.json {
		fmt.Fprintf(c.process.Stderr, "more entries follow: use --after %q or --all\n", next)
	}
	return nil
}

func (c *commands) reminders() *cobra.Command {
	return &cobra.Command{
		Use:   "reminders KIND KEY",
		Short: "Print the reminders of an entity",
		Args:  positional(2, "KIND", "KEY"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			reply, err := c.invoke(cmd.Context(), client.Request{Operation: client.Reminders, Kind: arguments[0], Key: arguments[1]})
			if err != nil {
				return err
			}
			if c.json {
				return c.printBody(reply)
			}
			return c.print(indented(reply.Body))
		},
	}
}

func (c *commands) result() *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use:   "result ID",
		Short: "Print the status and result of a request that was sent",
		Long:  "Print the status and result of a request that was sent. The exit code is 1 if it has failed.",
		Args:  positional(1, "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			for {
				reply, err := c.invoke(cmd.Context(), client.Request{Operation: client.Result, InvocationID: arguments[0], Wait: wait})
				if err != nil {
					return err
				}
				if ended, err := c.printResult(reply, wait); ended || err != nil {
					return err
				}
			}
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the request has ended")
	return cmd
}

// printResult prints the status and result of an invocation. While the command waits for
// the end, it prints nothing and returns false.
func (c *commands) printResult(reply client.Reply, wait bool) (ended bool, err error) {
	var result answer.Invocation
	if err := json.Unmarshal(reply.Body, &result); err != nil {
		return false, fmt.Errorf("read the server's answer: %w", err)
	}
	if wait && result.Status == "pending" {
		return false, nil
	}
	if c.json {
		err = c.printBody(reply)
	} else {
		err = c.print([]byte(strings.TrimSpace(result.Status + " " + string(result.Result))))
	}
	if err == nil && result.Error != nil {
		err = &client.Error{Code: result.Error.Code, Message: result.Error.Message}
	}
	return true, err
}
