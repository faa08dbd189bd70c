package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// backups has the commands "backup" and "restore".
//
// Invariants:
//
//  1. Results go to standard output, progress and warnings to standard error. The lines of
//     --follow are its result.
//  2. With --json, each line on standard output is one JSON object.
type backups struct {
	*commands
}

const backupLocations = "a directory or s3://BUCKET/PREFIX"

// backupCommand returns the command "backup".
func (c *backups) backupCommand() *cobra.Command {
	var config backup.Config
	var to string
	cmd := &cobra.Command{
		Use:   "backup --to DIR|s3://BUCKET/PREFIX",
		Short: "Copy the data of a running server",
		Long: "Copy the data of a running server to an archive, from which holdfast restore can recover any\n" +
			"point in time. The archive gets everything that was acknowledged before the command began.\n" +
			"Only new data is copied, and it is verified by reading it back. If the command is interrupted, run it again.\n\n" +
			"With --follow, the command continues, and prints each second how far it is behind. An empty\n" +
			"directory then becomes a follower: a data directory on which a server can start.\n\n" +
			"S3 uses AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.\n" +
			"For a server that needs no keys, set HOLDFAST_S3_ANONYMOUS=true.",
		Example: "  holdfast backup --to /mnt/backup --keep 7d\n  holdfast backup --to s3://backups/shop\n  holdfast backup --to /mnt/second --follow",
		Args:    positional(0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if config.Keep < 0 {
				return usagef("--keep is %v, want a positive duration", config.Keep)
			}
			if config.To, err = c.location("--to", to); err != nil {
				return err
			}
			return c.backUp(cmd, config)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "the `target`: "+backupLocations)
	cmd.Flags().BoolVar(&config.Follow, "follow", false, "continue until interrupted, and reconnect")
	cmd.Flags().DurationVar(&config.Keep, "keep", 0, "delete data that only older points in time need (default: keep all)")
	cmd.Flags().BoolVar(&config.SameHistory, "same-history", false, "continue after a gap even if the server cannot prove that the target is its own")
	cmd.AddCommand(c.list("list", "Show the times that an archive can restore"), c.list("verify", "Read a whole archive and check its checksums"), c.status(), c.forget())
	return cmd
}

func (c *backups) location(flag, name string) (l backup.Location, err error) {
	switch l.Name = name; {
	case name == "":
		err = usagef("%s is missing: want %s", flag, backupLocations)
	case strings.HasPrefix(name, "s3://") && c.process.S3 == nil:
		err = errors.New("this program has no client for S3: use the program holdfast")
	case strings.HasPrefix(name, "s3://"):
		if l.Store, err = c.process.S3(name, c.process.Getenv); err != nil {
			err = usagef("%s: %v", flag, err)
		}
	case strings.Contains(name, "://"):
		err = usagef("%s has an unknown scheme: want %s", flag, backupLocations)
	}
	return l, err
}

// run runs work until a signal or the timeout ends it, and calls report each second.
func (c *backups) run(cmd *cobra.Command, work func(context.Context) error, report func()) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := c.bounded(ctx)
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
func (c *backups) print(cmd *cobra.Command, value any, format string, arguments ...any) error {
	if c.json {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(value)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), format+"\n", arguments...)
	return err
}

// note prints a line for people.
func (c *backups) note(cmd *cobra.Command, format string, arguments ...any) {
	if !c.json {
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

func describeProgress(p backup.Progress) string {
	text := fmt.Sprintf("frame %d, %s copied", p.Frame, size(p.Bytes))
	if !p.Until.IsZero() {
		text = fmt.Sprintf("%.2fs behind: %s", p.BehindSeconds, text)
	}
	if p.FilesLeft > 0 {
		text += fmt.Sprintf(", files left: %d with %s", p.FilesLeft, size(p.BytesLeft))
	}
	if p.Gaps > 0 {
		text += fmt.Sprintf(", gaps: %d", p.Gaps)
	}
	if p.Warning != "" {
		text += "; warning: " + p.Warning
	}
	if p.Problem != "" {
		text += "; retrying: " + p.Problem
	}
	return text
}

func (c *backups) backUp(cmd *cobra.Command, config backup.Config) error {
	config.Server = c.conn.Open
	b := backup.New(config)
	err := c.run(cmd, b.Run, func() {
		if p := b.Progress(); config.Follow {
			_ = c.print(cmd, p, "%s", describeProgress(p)) // the copy matters more than its report
		} else {
			c.note(cmd, "%s", describeProgress(p))
		}
	})
	p := b.Progress()
	if err == nil && p.Until.IsZero() {
		err = errors.New("stopped before it had caught up with the server")
	}
	if err != nil {
		return fmt.Errorf("back up to %s: %w", config.To.Name, err)
	}
	if p.Warning != "" {
		c.note(cmd, "warning: %s", p.Warning)
	}
	if p.Gaps > 0 {
		c.note(cmd, "warning: the server had trimmed its log, so some earlier moments cannot be restored: see holdfast backup list")
		c.noteGap(cmd, config.To)
	}
	return c.print(cmd, p, "%s has everything until %s: frame %d, %s copied and verified", config.To.Name, stamp(p.Until), p.Frame, size(p.Bytes))
}

// noteGap prints the last gap of an archive.
func (c *backups) noteGap(cmd *cobra.Command, l backup.Location) {
	ctx, cancel := c.bounded(cmd.Context())
	defer cancel()
	contents, _ := backup.List(ctx, l, nil) // a follower has no periods, and the backup has succeeded
	if n := len(contents.Periods); n > 1 {
		c.note(cmd, "%s lacks %s to %s", l.Name, stamp(contents.Periods[n-2].Until), stamp(contents.Periods[n-1].From))
	}
}

func (c *backups) list(verb, short string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " --from DIR|s3://BUCKET/PREFIX", Short: short, Args: positional(0)}
	from := cmd.Flags().String("from", "", "the `archive`: "+backupLocations)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := c.location("--from", *from)
		if err != nil {
			return err
		}
		var contents backup.Contents
		var verify *backup.Verification
		if verb == "verify" {
			verify = new(backup.Verification)
		}
		err = c.run(cmd, func(ctx context.Context) (err error) {
			contents, err = backup.List(ctx, l, verify)
			return err
		}, func() {
			if verify != nil && verify.Total.Load() > 0 {
				c.note(cmd, "%s of %s verified so far", size(verify.Bytes.Load()), size(verify.Total.Load()))
			}
		})
		if err != nil {
			return err
		}
		if len(contents.Periods) == 0 {
			return fmt.Errorf("%s restores nothing yet: its first backup has not finished", l.Name)
		}
		text := fmt.Sprintf("target %s: %d objects, %s", contents.Target, contents.Objects, size(contents.Bytes))
		if contents.Files > 0 {
			text += fmt.Sprintf(", files of rows: %d", contents.Files)
		}
		if verify != nil {
			text += ", all intact"
		}
		lines := []string{text}
		for _, p := range contents.Periods {
			lines = append(lines, "restores "+p.String())
		}
		return c.print(cmd, contents, "%s", strings.Join(lines, "\n"))
	}
	return cmd
}

func (c *backups) status() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the targets of a server, and how far they are behind", Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			body, err := c.exchange(cmd.Context(), operations.ListBackups.At())
			if err != nil {
				return err
			}
			var all answer.Backups
			if json.Unmarshal(body, &all) != nil {
				return fmt.Errorf("the server's answer is not a list of targets: %.100q", body)
			}
			const row = "%-16s  %-14s  %s"
			lines := []string{fmt.Sprintf(row, "TARGET", "BEHIND", "LOG KEPT")}
			for _, t := range all.Targets {
				behind, kept := "incomplete", "no"
				if !t.Until.IsZero() {
					behind = (time.Duration(t.BehindSeconds*1000) * time.Millisecond).String()
				}
				if t.Next > 0 {
					kept = fmt.Sprint("from frame ", t.Next)
				}
				lines = append(lines, fmt.Sprintf(row, t.ID, behind, kept))
			}
			return c.print(cmd, all, "%s", strings.Join(lines, "\n"))
		},
	}
}

func (c *backups) forget() *cobra.Command {
	return &cobra.Command{
		Use: "forget TARGET", Short: "Stop keeping the log and the metric for a target that is no longer used", Args: positional(1, "TARGET"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if _, err := c.exchange(cmd.Context(), operations.ForgetBackup.At(arguments[0])); err != nil {
				return err
			}
			return c.print(cmd, map[string]string{"target": arguments[0]}, "target %s was forgotten", arguments[0])
		},
	}
}

// restoreCommand returns the command "restore".
func (c *backups) restoreCommand() *cobra.Command {
	var r backup.Restore
	var from, at string
	cmd := &cobra.Command{
		Use:   "restore --from DIR|s3://BUCKET/PREFIX --data DIR [--at TIME]",
		Short: "Write a data directory from a backup",
		Long: "Write a new data directory from an archive, or from a follower that is stopped.\n\n" +
			"With --at, it has everything that was acknowledged before that time, and nothing that\n" +
			"began after it. If the command is interrupted, run it again.",
		Example: "  holdfast restore --from /mnt/backup --data holdfast-data\n  holdfast restore --from s3://backups/shop --data before --at 2026-12-24T18:00:00Z",
		Args:    positional(0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			// A mistyped backup or time must not leave an empty server.
			refuse := func(reason error) error {
				if r.Dir == "" || !cmd.Flags().Changed("from") {
					return reason
				}
				return errors.Join(reason, r.MarkTarget())
			}

			if r.From, err = c.location("--from", from); err != nil {
				return refuse(err)
			}
			if r.Dir == "" {
				return usagef("--data is missing: want an empty or a new directory")
			}
			if r.At, _ = spelling.Time(at, time.Now(), spelling.Past); (r.At.IsZero() || spelling.LacksZone(at)) && cmd.Flags().Changed("at") {
				return refuse(usagef("--at is %q, want a time with its zone, such as 2026-12-24T18:00:00Z or 19:00+01:00", at))
			}
			return c.restore(cmd, &r)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "the `backup`: "+backupLocations)
	cmd.Flags().StringVar(&r.Dir, "data", "", "the data `directory` to write; it must be empty or new")
	cmd.Flags().Var((*timeText)(&at), "at", "the `time` to return to, with Z or an offset (default: the end of the backup)")
	cmd.Flags().BoolVar(&r.Activate, "activate", false, activateHelp)
	return cmd
}

// backupAheadMax is more than the clocks of two healthy machines differ.
const backupAheadMax = 2 * time.Second

func (c *backups) restore(cmd *cobra.Command, r *backup.Restore) error {
	var done backup.Restored
	err := c.run(cmd, func(ctx context.Context) (err error) {
		done, err = r.Run(ctx)
		return err
	}, func() {
		text := size(r.Bytes.Load()) + " written so far"
		if left := r.Left.Load(); left > 0 {
			text += ", " + size(left) + " left"
		}
		c.note(cmd, "%s", text)
	})
	if err != nil {
		return fmt.Errorf("restore from %s: %w", r.From.Name, err)
	}
	if !done.LastRecord.IsZero() {
		c.note(cmd, "the last restored record is from %s", stamp(done.LastRecord))
	}
	if ahead := time.Until(done.BackupEnd); ahead > backupAheadMax {
		c.note(cmd, "warning: the backup ends %v in the future: this machine's clock is behind, or the server's was ahead; "+
			"--at uses the times of the records, so it may restore less than you expect", ahead.Round(time.Second))
	}
	if !r.Activate {
		c.note(cmd, "a server on this data serves only reads: to take over, stop the original and run holdfast activate")
	}
	c.note(cmd, "sinks and the endpoints of feeds start halted: holdfast overview lists them")
	return c.print(cmd, done, "%s has everything until %s: frame %d, %s restored", r.Dir, stamp(done.Until), done.Frame, size(done.Bytes))
}
