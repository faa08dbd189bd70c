package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/node/census"
)

// checkUsage is the usage of the command "workflow check".
const checkUsage = "workflow check (--data DIR [--encryption-keys FILE] | --server ADDRESS) [--json]"

// CheckWorkflows runs the command "workflow check" of [Main], for a program with a main function of
// its own. It takes the arguments after these two words, and returns the exit code.
func CheckWorkflows(ctx context.Context, app *holdfast.App, arguments []string, stdout, stderr io.Writer) (code int) {
	return runWorkflow(ctx, app, app.Name(), append([]string{"check"}, arguments...), stdout, stderr)
}

// runWorkflow is the command "workflow check". It executes the journals of all running
// workflows with this program and prints the runs that could not continue. The exit code
// is 0 if there are none and no error has occurred, and otherwise 1.
func runWorkflow(ctx context.Context, app *holdfast.App, name string, arguments []string, stdout, stderr io.Writer) (code int) {
	var dir, address string
	var lines bool
	set := flag.NewFlagSet(name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	set.StringVar(&dir, "data", "", "the data `directory` with the runs")
	set.StringVar(&address, "server", "", "`address` of the server with the runs")
	set.BoolVar(&lines, "json", false, "print JSON, one object on each line")
	keyFile := set.String("encryption-keys", "", keyring.FlagHelp)
	var credentials login.Flags
	credentials.Register(set)
	if printHelp(stdout, set, checkUsage, arguments) {
		return 0
	}
	if len(arguments) == 0 || arguments[0] != "check" || set.Parse(arguments[1:]) != nil || set.NArg() > 0 || (dir == "") == (address == "") {
		fmt.Fprintf(stderr, "usage: %s %s\n", name, checkUsage)
		return 2
	}
	keys, err := keyring.Read(*keyFile)
	if err := errors.Join(app.Validate(), err); err != nil {
		return exitCode(stderr, name, fmt.Errorf("%w: %w", ErrInvalid, err))
	}
	p := app.Program()
	if closer, ok := p.(io.Closer); ok {
		defer func() { _ = closer.Close() }() // a check writes nothing, so this cannot fail
	}
	c := newCheck(withKeys{p, keys})
	var unwritten error
	if lines {
		c.report = func(f finding) { unwritten = cmp.Or(unwritten, json.NewEncoder(stdout).Encode(f)) }
	}
	if dir != "" {
		err = c.checkDirectory(ctx, dir)
	} else {
		err = c.checkServer(ctx, address, credentials)
	}
	if err != nil {
		return exitCode(stderr, name, err)
	}
	if err := cmp.Or(unwritten, c.print(stdout, lines)); err != nil {
		return exitCode(stderr, name, err)
	}
	if c.findings > 0 || slices.ContainsFunc(c.unknown, (*census.Finding).Stops) {
		return 1
	}
	return 0
}

// print writes an object for each unknown name with --json. Otherwise it writes a line for each cause,
// and the totals.
func (c *check) print(to io.Writer, lines bool) (err error) {
	for _, same := range c.causes {
		if lines {
			break
		}
		f, count := same.first, ""
		if same.count > 1 {
			count = fmt.Sprintf("%d runs, such as ", same.count)
		}
		_, failed := fmt.Fprintf(to, "%s%s/%s: %s\n", count, f.Workflow, f.ID, f.Problem)
		err = errors.Join(err, failed)
	}
	for _, f := range c.unknown {
		if lines {
			err = errors.Join(err, json.NewEncoder(to).Encode(f))
			continue
		}
		_, failed := fmt.Fprintln(to, f)
		err = errors.Join(err, failed)
	}
	if !lines {
		_, failed := fmt.Fprintf(to, "%d runs checked, %d problems\n", c.runs, c.findings+len(c.unknown))
		err = errors.Join(err, failed)
	}
	return err
}
