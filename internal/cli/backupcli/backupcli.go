// Package backupcli has the commands "holdfast backup" and "holdfast restore".
//
// Invariants:
//
//  1. Results go to standard output, progress and warnings to standard error. The lines of
//     --follow are its result.
//  2. With --json, each line on standard output is one JSON object.
//
// The package does not link a client for S3: the program passes one.
package backupcli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// OpenS3 returns the store at s3://BUCKET/PREFIX.
type OpenS3 func(location string, getenv func(string) string) (backup.Store, error)

// Commands has the parts of the command line that the commands need.
type Commands struct {
	Getenv     func(string) string
	S3         OpenS3 // may be nil
	JSON       *bool
	Bounded    func(context.Context) (context.Context, context.CancelFunc) // by --timeout
	Usagef     func(format string, arguments ...any) error
	Positional func(least int, names ...string) cobra.PositionalArgs
	Server     backup.Server
	Send       func(ctx context.Context, method, path string) ([]byte, error) // with retries
}

const locations = "a directory or s3://BUCKET/PREFIX"

// Backup returns the command "backup".
func (c *Commands) Backup() *cobra.Command {
	var config backup.Config
	var to string
	cmd := &cobra.Command{
		Use:   "backup --to DIR|s3://BUCKET/PREFIX",
		Short: "Copy the data of a running server",
		Long: "Copy the data of a running server to an archive, from which holdfast restore returns any\n" +
			"point in time. The archive gets everything that was acknowledged before the command began.\n" +
			"Only new data is copied, and it is read back. If the command is interrupted, repeat it.\n\n" +
			"With --follow, the command continues, and prints each second how far it is behind. An empty\n" +
			"directory then becomes a follower: a data directory on which a server can start.\n\n" +
			"S3 uses AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.",
		Example: "  holdfast backup --to /mnt/backup --keep 7d\n  holdfast backup --to s3://backups/shop\n  holdfast backup --to /mnt/second --follow",
		Args:    c.Positional(0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if config.Keep < 0 {
				return c.Usagef("--keep is %v, want a positive duration", config.Keep)
			}
			if config.To, err = c.location("--to", to); err != nil {
				return err
			}
			return c.backUp(cmd, config)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "the `target`: "+locations)
	cmd.Flags().BoolVar(&config.Follow, "follow", false, "continue until interrupted, and reconnect")
	cmd.Flags().DurationVar(&config.Keep, "keep", 0, "delete data that only older points in time need (default: keep all)")
	cmd.Flags().BoolVar(&config.SameHistory, "same-history", false, "continue after a gap although the server cannot prove that the target is its own")
	cmd.AddCommand(c.list("list", "Show the times that an archive can restore"), c.list("verify", "Read a whole archive and check its checksums"), c.status(), c.forget())
	return cmd
}

func (c *Commands) location(flag, name string) (l backup.Location, err error) {
	switch l.Name = name; {
	case name == "":
		err = c.Usagef("%s is missing: want %s", flag, locations)
	case strings.HasPrefix(name, "s3://") && c.S3 == nil:
		err = errors.New("this program has no client for S3: use the program holdfast")
	case strings.HasPrefix(name, "s3://"):
		if l.Store, err = c.S3(name, c.Getenv); err != nil {
			err = c.Usagef("%s: %v", flag, err)
		}
	case strings.Contains(name, "://"):
		err = c.Usagef("%s has an unknown scheme: want %s", flag, locations)
	}
	return l, err
}

// run runs work until a signal or the timeout ends it, and calls report each second.
func (c *Commands) run(cmd *cobra.Command, work func(context.Context) error, report func()) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := c.Bounded(ctx)
	defer cancel()
	done := make(chan error)
	go func() { done <- work(ctx) }()
	for second := time.Tick(time.Second); ; {
		select {
		case err := <-done:
			return err
		case <-second:
			report()
		}
	}
}

// print prints a value as JSON, or a text.
func (c *Commands) print(cmd *cobra.Command, value any, format string, arguments ...any) error {
	if *c.JSON {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(value)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), format+"\n", arguments...)
	return err
}

// note prints a line for people.
func (c *Commands) note(cmd *cobra.Command, format string, arguments ...any) {
	if !*c.JSON {
		cmd.PrintErrf(format+"\n", arguments...)
	}
}

func size(bytes int64) string {
	if bytes < 1e6 {
		return fmt.Sprintf("%.1f kB", float64(bytes)/1e3)
	}
	return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
}

func stamp(t time.Time) string { return t.Format(time.RFC3339Nano) }

func describe(p backup.Progress) string {
	text := fmt.Sprintf("frame %d, %s copied", p.Frame, size(p.Bytes))
	if !p.Until.IsZero() {
		text = fmt.Sprintf("%.2fs behind: %s", p.BehindSeconds, text)
	}
	if p.Gaps > 0 {
		text += fmt.Sprintf(", gaps: %d", p.Gaps)
	}
	if p.Problem != "" {
		text += "; retrying: " + p.Problem
	}
	return text
}

func (c *Commands) backUp(cmd *cobra.Command, config backup.Config) error {
	config.Server = c.Server
	b := backup.New(config)
	err := c.run(cmd, b.Run, func() {
		if p := b.Progress(); config.Follow {
			_ = c.print(cmd, p, "%s", describe(p)) // the copy matters more than its report
		} else {
			c.note(cmd, "%s", describe(p))
		}
	})
	p := b.Progress()
	if err == nil && p.Until.IsZero() {
		err = errors.New("stopped before it had caught up with the server")
	}
	if err != nil {
		return fmt.Errorf("back up to %s: %w", config.To.Name, err)
	}
	if p.Gaps > 0 {
		c.note(cmd, "warning: the server had trimmed its log, so some earlier moments cannot be restored: see holdfast backup list")
	}
	return c.print(cmd, p, "%s has everything until %s: frame %d, %s copied and verified", config.To.Name, stamp(p.Until), p.Frame, size(p.Bytes))
}

func (c *Commands) list(verb, short string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " --from DIR|s3://BUCKET/PREFIX", Short: short, Args: c.Positional(0)}
	from := cmd.Flags().String("from", "", "the `archive`: "+locations)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := c.location("--from", *from)
		if err != nil {
			return err
		}
		ctx, cancel := c.Bounded(cmd.Context())
		defer cancel()
		contents, err := backup.List(ctx, l, verb == "verify")
		if err != nil {
			return err
		}
		if len(contents.Periods) == 0 {
			return fmt.Errorf("%s restores nothing yet: its first backup has not finished", l.Name)
		}
		text := fmt.Sprintf("target %s: %d objects, %s", contents.Target, contents.Objects, size(contents.Bytes))
		if verb == "verify" {
			text += ", all intact"
		}
		for _, p := range contents.Periods {
			text += "\nrestores " + p.String()
		}
		return c.print(cmd, contents, "%s", text)
	}
	return cmd
}

func (c *Commands) status() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the targets of a server, and how far they are behind", Args: c.Positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			body, err := c.Send(cmd.Context(), http.MethodGet, feed.Path)
			if err != nil {
				return err
			}
			var all answer.Backups
			if json.Unmarshal(body, &all) != nil {
				return fmt.Errorf("the server's answer is not a list of targets: %.100q", body)
			}
			const row = "%-16s  %-14s  %s"
			text := fmt.Sprintf(row, "TARGET", "BEHIND", "LOG KEPT")
			for _, t := range all.Targets {
				behind, kept := "incomplete", "no"
				if !t.Until.IsZero() {
					behind = (time.Duration(t.BehindSeconds*1000) * time.Millisecond).String()
				}
				if t.Next > 0 {
					kept = fmt.Sprint("from frame ", t.Next)
				}
				text += fmt.Sprintf("\n"+row, t.ID, behind, kept)
			}
			return c.print(cmd, all, "%s", text)
		},
	}
}

func (c *Commands) forget() *cobra.Command {
	return &cobra.Command{
		Use: "forget TARGET", Short: "Stop keeping the log and the metric for a target that is no longer used", Args: c.Positional(1, "TARGET"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if _, err := c.Send(cmd.Context(), http.MethodDelete, feed.Path+"/"+url.PathEscape(arguments[0])); err != nil {
				return err
			}
			return c.print(cmd, map[string]string{"target": arguments[0]}, "target %s was forgotten", arguments[0])
		},
	}
}

// Restore returns the command "restore".
func (c *Commands) Restore() *cobra.Command {
	var r backup.Restore
	var from, at string
	cmd := &cobra.Command{
		Use:   "restore --from DIR|s3://BUCKET/PREFIX --data DIR [--at TIME]",
		Short: "Write a data directory from a backup",
		Long: "Write a new data directory from an archive, or from a follower that is stopped.\n\n" +
			"With --at, it has everything that was acknowledged before that time, and nothing that\n" +
			"began after it. If the command is interrupted, repeat it.",
		Example: "  holdfast restore --from /mnt/backup --data holdfast-data\n  holdfast restore --from s3://backups/shop --data before --at 2026-12-24T18:00:00Z",
		Args:    c.Positional(0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if r.From, err = c.location("--from", from); err != nil {
				return err
			}
			if r.Dir == "" {
				return c.Usagef("--data is missing: want an empty or a new directory")
			}
			if r.At, _ = time.Parse(time.RFC3339, at); r.At.IsZero() && cmd.Flags().Changed("at") {
				return c.Usagef("--at is %q, want a time with its zone, such as 2026-12-24T18:00:00Z", at)
			}
			return c.restore(cmd, &r)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "the `backup`: "+locations)
	cmd.Flags().StringVar(&r.Dir, "data", "", "the data `directory` to write; it must be empty or new")
	cmd.Flags().StringVar(&at, "at", "", "the `time` to return to, in RFC 3339 (default: the end of the backup)")
	return cmd
}

func (c *Commands) restore(cmd *cobra.Command, r *backup.Restore) error {
	var done backup.Restored
	err := c.run(cmd, func(ctx context.Context) (err error) {
		done, err = r.Run(ctx)
		return err
	}, func() { c.note(cmd, "%s written so far", size(r.Bytes.Load())) })
	if err != nil {
		return fmt.Errorf("restore from %s: %w", r.From.Name, err)
	}
	if r.At.After(done.Until) {
		c.note(cmd, "warning: the backup ends %v before --at", r.At.Sub(done.Until).Round(time.Millisecond))
	}
	return c.print(cmd, done, "%s has everything until %s: frame %d, %s restored", r.Dir, stamp(done.Until), done.Frame, size(done.Bytes))
}
