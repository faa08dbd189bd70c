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
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/node/check"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// checkUsage is the usage of the command "workflow check".
const checkUsage = "workflow check (--data DIR [--encryption-keys FILE] | --server ADDRESS) [--json]"

// CheckWorkflows runs the command "workflow check" of [Main], for a program with a main function of
// its own. It takes the arguments after these two words, and returns the exit code.
func CheckWorkflows(ctx context.Context, app *holdfast.App, arguments []string, stdout, stderr io.Writer) (code int) {
	return runWorkflow(ctx, app, app.Name(), append([]string{"check"}, arguments...), stdout, stderr)
}

// runWorkflow is the command "workflow check". It reads all stored values with this
// program, executes the journals, and prints the problems. The exit code
// is 0 if there are none and no error has occurred, and otherwise 1.
func runWorkflow(ctx context.Context, app *holdfast.App, name string, arguments []string, stdout, stderr io.Writer) (code int) {
	var dir, address string
	var lines bool
	set := flag.NewFlagSet(name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	set.StringVar(&dir, "data", "", "the data `directory` to check")
	set.StringVar(&address, "server", "", "`address` of the server to check")
	set.BoolVar(&lines, "json", false, "print JSON, one object per line")
	keyFile := set.String("encryption-keys", "", keyring.FlagHelp)
	renamedFrom := set.String("renamed-from", "", renamedHelp)
	partial := set.Bool("allow-partial", false, "pass even if some of the data cannot be checked")
	openOnly := set.Bool("open-only", false, "do not replay the ended runs of the last hour")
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
	p := app.Program().(*service.Program)
	defer func() { _ = p.Close() }() // a check writes nothing, so this cannot fail
	config := check.Config{Program: renamed{withKeys{p, keys}, *renamedFrom}, App: p, AllowPartial: *partial, OpenOnly: *openOnly}
	config.Sources.App = config.Program.Describe()
	if err := declareSources(&config.Sources, p); err != nil {
		return exitCode(stderr, name, fmt.Errorf("%w: %w", ErrInvalid, err))
	}
	var unwritten error
	if lines {
		config.Report = func(f check.Finding) { unwritten = cmp.Or(unwritten, json.NewEncoder(stdout).Encode(f)) }
	}
	c := check.New(config)
	if dir != "" {
		err = checkDirectory(ctx, c, dir)
	} else {
		err = checkServer(ctx, c, address, credentials)
	}
	if err != nil {
		return exitCode(stderr, name, err)
	}
	if lines {
		for _, edition := range c.Editions() {
			unwritten = cmp.Or(unwritten, json.NewEncoder(stdout).Encode(edition))
		}
	} else {
		_, unwritten = io.WriteString(stdout, c.Summary())
	}
	if unwritten != nil {
		return exitCode(stderr, name, unwritten)
	}
	return min(c.Problems(), 1)
}

// checkDirectory checks a data directory that no server uses.
func checkDirectory(ctx context.Context, c *check.Check, dir string) (err error) {
	identity, found, err := embedded.IdentityOf(dir)
	if err == nil && !found {
		return fmt.Errorf("%w: %s is not a data directory", ErrInvalid, dir)
	}
	if err != nil {
		return explain("", err)
	}
	h, err := embedded.Open(embedded.Config{Dir: dir, Identity: identity, LockWait: -1, InheritOwner: true})
	if err != nil {
		return explain("", err)
	}
	defer func() { err = cmp.Or(err, closeHost(h)) }()
	return explain("read the data", c.Host(ctx, h))
}

// checkServer checks the data of a running server.
func checkServer(ctx context.Context, c *check.Check, address string, credentials login.Flags) error {
	l, err := credentials.Login(os.Getenv)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if address = l.Addresses(address); !strings.Contains(address, "://") {
		address = "http://" + address
	}
	client := l.Client()
	defer client.CloseIdleConnections()
	err = c.Server(ctx, address, client)
	if errors.Is(err, check.ErrAddress) {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return err
}
