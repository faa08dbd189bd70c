package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/server"
)

func (c *commands) log() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Verify, print or replay the log in a data directory",
		Long:  "Verify, print or replay the log in a data directory. The commands change nothing there, and a server may use it.",
		Args:  cobra.ArbitraryArgs, // RunE has the better error message
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if len(arguments) > 0 {
				return usagef("%q is not a command of %s: verify, dump or replay", arguments[0], cmd.CommandPath())
			}
			return usagef("the command is missing: verify, dump or replay")
		},
	}
	var dir string
	cmd.PersistentFlags().StringVar(&dir, "data", server.DataDirDefault, "the data `directory`")
	cmd.PersistentFlags().StringVar(&c.keyFile, "encryption-keys", "", keyring.FlagHelp)
	cmd.AddCommand(c.logVerify(&dir), c.logDump(&dir), c.logReplay(&dir))
	return cmd
}

func (c *commands) logVerify(dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Check the files in a data directory",
		Long: "Check the files in a data directory: segments, frames, the chain of hashes,\n" +
			"checkpoints or state files, and every record. The exit code is 0 if nothing is damaged.",
		Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			report, err := embedded.VerifyWithProgress(*dir, c.verifyProgress(cmd, time.Tick(time.Second)))
			if err == nil {
				err = c.decodeAll(*dir)
			}
			if report.Identity.Partitions == 0 {
				return err // the directory is not a data directory
			}
			return errors.Join(c.printReport(&report), err)
		},
	}
}

// verifyProgress returns a function that shows the progress on standard error, once for each tick.
func (c *commands) verifyProgress(cmd *cobra.Command, ticks <-chan time.Time) func(done, total int64) {
	return func(done, total int64) {
		select {
		case <-ticks:
			if !c.json {
				cmd.PrintErrf("checked %s of %s in state files\n", size(done), size(total))
			}
		default:
		}
	}
}

// decodeAll checks that every record decodes. embedded.Verify compares only hashes.
func (c *commands) decodeAll(dir string) error {
	keys, err := keyring.Read(c.keyFile)
	if err != nil {
		return err
	}
	var reader partition.Reader
	for frame, err := range embedded.Frames(dir) {
		if err != nil {
			return err
		}
		err := reader.Read(&frame, func(position msg.Position, record []byte) error {
			_, encrypted := keyring.PartitionOf(record) // without keys, only the hashes cover it
			if _, err := recovery.Decode(keys, record); err != nil && (keys != nil || !encrypted) {
				return fmt.Errorf("record at position %d: %w", position, err)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("verify data directory %s: frame %d: %w", dir, frame.Number, err)
		}
	}
	return nil
}

// reportLine is the report of the command "log verify".
type reportLine struct {
	Dir         string          `json:"dir"`
	OK          bool            `json:"ok"`
	Partitions  int             `json:"partitions"`
	Running     bool            `json:"running"`
	Holder      string          `json:"holder,omitempty"`
	Epoch       msg.Epoch       `json:"epoch"`
	Segments    int             `json:"segments"`
	FirstFrame  msg.FrameNumber `json:"first_frame"`
	LastFrame   msg.FrameNumber `json:"last_frame"`
	Frames      int             `json:"frames"`
	Records     int64           `json:"records"`
	FrameBytes  int64           `json:"frame_bytes"`
	Checkpoints int             `json:"checkpoints"`
	Manifest    *manifestLine   `json:"manifest,omitempty"`
	Sealed      bool            `json:"sealed"`
	Complete    bool            `json:"complete"`
	Torn        string          `json:"torn,omitempty"`
	Problems    []string        `json:"problems,omitempty"`
}

// manifestLine describes the state files of a directory.
type manifestLine struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"` // on the disk
}

func (c *commands) printReport(r *embedded.Report) error {
	line := reportLine{
		Dir: r.Dir, OK: len(r.Problems) == 0, Partitions: r.Identity.Partitions, Running: r.Running, Holder: r.Holder,
		Epoch: r.Epoch, Segments: len(r.Segments), FirstFrame: r.FirstFrame, LastFrame: r.LastFrame, Frames: r.Frames,
		Records: r.Records, FrameBytes: r.FrameBytes, Checkpoints: len(r.Checkpoints), Sealed: r.Sealed, Complete: r.Complete,
	}
	if r.HasManifest {
		line.Manifest = &manifestLine{Files: len(r.Files)}
		for _, f := range r.Files {
			line.Manifest.Bytes += f.DiskBytes
		}
	}
	if r.TornFile != "" {
		line.Torn = fmt.Sprintf("%s at offset %d: %v", r.TornFile, r.TornOffset, r.TornReason)
	}
	for _, problem := range r.Problems {
		line.Problems = append(line.Problems, problem.Error())
	}
	if c.json {
		return c.printValue(line)
	}
	return line.write(c.process.Stdout)
}

// write writes the report as text.
func (l *reportLine) write(to io.Writer) error {
	w := bufio.NewWriter(to)
	fmt.Fprintf(w, "directory    %s, with %d partitions\n", l.Dir, l.Partitions)
	if l.Running {
		fmt.Fprintf(w, "in use       by %s: the files may have changed during the check\n", l.Holder)
	}
	fmt.Fprintf(w, "log          %d segments, frames %d to %d, %d records, %d bytes, epoch %d\n",
		l.Segments, l.FirstFrame, l.LastFrame, l.Records, l.FrameBytes, l.Epoch)
	fmt.Fprintf(w, "checkpoints  %d\n", l.Checkpoints)
	if l.Manifest != nil {
		fmt.Fprintf(w, "manifest     %d state files, %d bytes\n", l.Manifest.Files, l.Manifest.Bytes)
	}
	if l.Torn != "" {
		fmt.Fprintf(w, "unfinished   %s; the next start removes this write\n", l.Torn)
	}
	switch {
	case l.Complete:
		fmt.Fprintf(w, "complete     all acknowledged frames are in the log\n")
	case l.OK && !l.Running:
		fmt.Fprintf(w, "last page    may have lost acknowledged frames: the machine was restarted, or this is a copy\n")
	}
	if !l.Sealed && !l.Running {
		fmt.Fprintf(w, "unsealed     the last process ended without a shutdown\n")
	}
	result := "ok"
	if !l.OK {
		result = fmt.Sprintf("DAMAGED, %d problems", len(l.Problems))
	}
	fmt.Fprintf(w, "result       %s\n", result)
	return w.Flush()
}

// dumpFlags select the records of the command "log dump".
type dumpFlags struct {
	from      uint64
	partition int
	kind, key string
	limit     int
}

func (f *dumpFlags) match(r *msg.Record) bool {
	return (f.partition < 0 || int(r.Partition) == f.partition) &&
		(f.kind == "" || r.Instance.Kind == f.kind) && (f.key == "" || r.Instance.Key == f.key)
}

func (c *commands) logDump(dir *string) *cobra.Command {
	var flags dumpFlags
	cmd := &cobra.Command{
		Use:   "dump",
		Short: "Print the records of the log as JSON, one on each line",
		Long: "Print the records of the log as JSON, one on each line, oldest first. The log has no\n" +
			"records that checkpoints have replaced.",
		Args: positional(0),
		RunE: func(*cobra.Command, []string) error {
			w := bufio.NewWriter(c.process.Stdout)
			err := c.dump(*dir, &flags, json.NewEncoder(w))
			return errors.Join(err, w.Flush())
		},
	}
	set := cmd.Flags()
	set.Uint64Var(&flags.from, "from", 0, "start with this `frame`")
	set.IntVar(&flags.partition, "partition", -1, "print only records of this `partition`")
	set.StringVar(&flags.kind, "kind", "", "print only records of entities of this `kind`")
	set.StringVar(&flags.key, "key", "", "print only records of entities with this `key`")
	set.IntVar(&flags.limit, "limit", 0, "stop after this `number` of records (default all)")
	return cmd
}

// errLimit ends a dump at its limit.
var errLimit = errors.New("limit reached")

func (c *commands) dump(dir string, flags *dumpFlags, to *json.Encoder) error {
	to.SetEscapeHTML(false)
	var reader partition.Reader
	shown := 0
	keys, err := keyring.Read(c.keyFile)
	if err != nil {
		return err
	}
	for frame, err := range embedded.Frames(dir) {
		if err != nil {
			return err
		}
		err := reader.Read(&frame, func(position msg.Position, bytes []byte) error {
			record, err := recovery.Decode(keys, bytes)
			if err != nil {
				return fmt.Errorf("record at position %d: %w", position, err)
			}
			return show(&frame, position, record, flags, &shown, to)
		})
		if errors.Is(err, errLimit) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read frame %d: %w", frame.Number, err)
		}
	}
	return nil
}

// show writes a record if the flags select it. It returns errLimit after the last one.
func show(frame *host.Frame, position msg.Position, record *msg.Record, flags *dumpFlags, shown *int, to *json.Encoder) error {
	if uint64(frame.Number) < flags.from || !flags.match(record) {
		return nil
	}
	if err := to.Encode(lineOf(frame, position, record)); err != nil {
		return fmt.Errorf("write a record: %w", err)
	}
	*shown++
	if *shown == flags.limit {
		return errLimit
	}
	return nil
}
