package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/unread"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
)

// transferUsage is the usage of the commands "cluster import" and "cluster export".
const transferUsage = "cluster (import [--groups G] | export) --cluster URL --data DIR [--partitions N] [--json]"

const targetPartitionsHelp = "`number` of partitions; changing it redistributes all entities (default that of the source)"

// Transfer moves the data of stopped servers from a data directory to a new cluster, or back. It
// is the command "cluster import" or "cluster export". See docs/guide/how-to/moving.md.
type Transfer struct {
	Export         bool   // move from the cluster to the directory
	Cluster        string // as in Config
	DataDir        string
	EncryptionKeys string // as in Config
	Partitions     int    // of the target; default those of the source
	Groups         int    // of a new cluster; default 16
	JSON           bool   // print the result as JSON, and no progress
	Files          *Files // only its Open counts, which an export from a bucket needs; may be nil

	clusterFile string
}

// Register adds the flags to a set, except --json. They depend on Export.
func (t *Transfer) Register(set *flag.FlagSet) {
	set.StringVar(&t.Cluster, "cluster", t.Cluster, "`URL` of the PostgreSQL database of the cluster")
	set.StringVar(&t.clusterFile, "cluster-file", "", clusterFileHelp)
	set.StringVar(&t.DataDir, "data", "", "the data `directory`")
	set.StringVar(&t.EncryptionKeys, "encryption-keys", "", keyring.FlagHelp)
	set.IntVar(&t.Partitions, "partitions", 0, targetPartitionsHelp)
	if !t.Export {
		set.IntVar(&t.Groups, "groups", 0, "`number` of log groups (default 16)")
	}
}

// Run moves the data, and marks the source so that no server starts on it again. It places the
// entities by the affinities of app; if app is nil, they keep theirs. The result goes to stdout,
// the progress to stderr.
//
// After an error or a crash, servers can start on at most one of the two, and Run can be
// repeated. The error is ErrInvalid for an invalid field or application.
func (t *Transfer) Run(ctx context.Context, app *holdfast.App, stdout, stderr io.Writer) (err error) {
	resolved := *t // a repeated Run reads the file again
	if resolved.Cluster, err = clusterAddress(t.Cluster, t.clusterFile); err != nil {
		return err
	}
	if resolved.Cluster == "" || t.DataDir == "" {
		return fmt.Errorf("%w: name both the database (--cluster) and the data directory (--data)", ErrInvalid)
	}
	move := func(c transfer.Config) (transfer.Report, error) { return resolved.run(ctx, c) }
	if t.Export {
		return t.perform(app, stdout, stderr, move)
	}
	return t.perform(app, stdout, stderr, func(c transfer.Config) (transfer.Report, error) {
		return transfer.FromDirectory(ctx, t.DataDir, c, stderr, move)
	})
}

// perform does the part of Run that does not depend on the sites. Move opens those, and transfers the data.
func (t *Transfer) perform(app *holdfast.App, stdout, stderr io.Writer, move func(transfer.Config) (transfer.Report, error)) error {
	if err := t.validate(app); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	keys, err := keyring.Read(t.EncryptionKeys)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	c := transfer.Config{Keys: keys, Partitions: t.Partitions, Groups: t.Groups}
	if app != nil {
		d := app.Program().Describe()
		c.Kinds, c.Keys = d.Kinds, cmp.Or(keys, d.Keys)
	}
	line := progress{to: terminal.Raw(stderr), terminal: terminal.Is(stderr)}
	if !t.JSON {
		c.Progress = line.show
	}
	began := time.Now()
	report, err := move(c)
	if line.clear(); err != nil {
		return err
	}
	if report.Repeated && app != nil && !t.JSON {
		fmt.Fprintln(stderr, "the affinities are those of the earlier attempt: if it had another program or none, move the data on from", report.To)
	}
	return t.print(stdout, report, time.Since(began))
}

func (t *Transfer) validate(app *holdfast.App) error {
	switch {
	case t.Partitions < 0 || t.Partitions > partitionsMax:
		return fmt.Errorf("--partitions is %d, want 1 to %d", t.Partitions, partitionsMax)
	case t.Groups < 0:
		return fmt.Errorf("--groups is %d, want at least 1", t.Groups)
	case app != nil:
		return app.Validate()
	}
	return nil
}

// run opens both sites and performs the transfer.
func (t *Transfer) run(ctx context.Context, c transfer.Config) (r transfer.Report, err error) {
	dir, err := filepath.Abs(t.DataDir)
	if err == nil && !t.Export {
		_, err = os.Stat(dir) // OpenSite would create it
	}
	if err != nil {
		return r, fmt.Errorf("find the data directory: %w", err)
	}
	if t.Export {
		if err := embedded.CheckPlace(dir); err != nil {
			return r, err
		}
	}
	cluster, err := postgres.OpenSite(ctx, t.Cluster)
	if err != nil {
		return r, err
	}
	defer cluster.Close()
	if t.Files != nil {
		cluster.OpenBucket = t.Files.Open
	}
	directory, err := embedded.OpenSite(embedded.Config{Dir: dir, InheritOwner: !t.Export})
	if err != nil {
		return r, explain("", err)
	}
	defer func() { err = errors.Join(err, directory.Close()) }()
	if c.Source, c.Target = directory, cluster; t.Export {
		c.Source, c.Target, c.Groups = cluster, directory, 1
	}
	if err := t.carryMark(ctx, &c, dir, cluster); err != nil {
		return r, err
	}
	return transfer.Run(ctx, c)
}

func (t *Transfer) print(to io.Writer, r transfer.Report, took time.Duration) error {
	if t.JSON {
		return json.NewEncoder(to).Encode(struct {
			transfer.Report
			Took int64 `json:"took_ms"`
		}{r, took.Milliseconds()})
	}
	text := fmt.Sprintf("moved %d entities and %d running workflows (%.1f MiB) in %v\n",
		r.Entities, r.Workflows, float64(r.Bytes)/(1<<20), took.Round(time.Millisecond))
	if r.Repeated {
		text = "an earlier attempt has copied the data; the transfer is finished\n"
	}
	text += fmt.Sprintf("from: %s (marked as moved)\nto:   %s\npartitions: %d, log groups: %d\n", r.From, r.To, r.Partitions, r.Groups)
	if len(r.Changed) > 0 {
		text += "kinds with a new affinity: " + strings.Join(r.Changed, ", ") + "\n"
	}
	if r.PlacedAnew {
		text += "every entity was placed anew\n"
	}
	_, err := io.WriteString(to, text)
	return err
}

// progress is the progress line of a transfer. Outside a terminal, it is a new line for each
// phase and after each progressEvery.
type progress struct {
	to       io.Writer
	terminal bool
	phase    string
	shown    time.Time
}

const progressEvery = 2 * time.Second

func (p *progress) show(phase string, done, all int) {
	end := "\n"
	if p.clear(); p.terminal {
		end = ""
	} else if phase == p.phase && time.Since(p.shown) < progressEvery {
		return
	}
	p.phase, p.shown = phase, time.Now()
	if done > 0 {
		end = fmt.Sprintf(": %d done%s", done, end)
	}
	fmt.Fprintf(p.to, "%s %d partitions%s", phase, all, end)
}

// clear removes the line from a terminal.
func (p *progress) clear() {
	if p.terminal && p.phase != "" {
		fmt.Fprint(p.to, "\r\x1b[K")
	}
}

// runTransfer is the command "cluster" of an application.
func runTransfer(ctx context.Context, app *holdfast.App, name string, arguments []string, stdout, stderr io.Writer, options ...Option) (code int) {
	var c Config
	for _, option := range options {
		option(&c)
	}
	t := Transfer{Files: &c.Files}
	set := flag.NewFlagSet(name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	t.Export = len(arguments) > 0 && arguments[0] == "export"
	t.Register(set)
	set.BoolVar(&t.JSON, "json", false, "print the result as JSON, and no progress")
	if printHelp(stdout, set, transferUsage, arguments) {
		return 0
	}
	if len(arguments) == 0 || arguments[0] != "import" && !t.Export {
		fmt.Fprintf(stderr, "usage: %s %s\n", name, transferUsage)
		return 2
	}
	if !parseTransferFlags(set, transferUsage, arguments[1:], stderr) {
		return 2
	}
	return exitCode(stderr, name, t.Run(ctx, app, stdout, stderr))
}

// parseTransferFlags reports whether a set has read all arguments. If not, it prints the reason.
func parseTransferFlags(set *flag.FlagSet, usage string, arguments []string, stderr io.Writer) bool {
	err := set.Parse(arguments)
	if err == nil && set.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", set.Arg(0))
	}
	if err != nil {
		fmt.Fprintf(stderr, "%s: %s\nusage: %[1]s %[3]s\n", set.Name(), excerpt.Of(err.Error()), usage)
		return false
	}
	if repeated := unread.RepeatedFlags(set, arguments); repeated != nil {
		fmt.Fprintf(stderr, "%s: --%s is given twice, with different values: give it once; nothing was changed\n", set.Name(), repeated[0])
		return false
	}
	return true
}
