package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/api/webhook"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// This file reads the configuration of sources and sinks.

// connectFile is the content of Config.Connect.
type connectFile struct {
	Brokers map[string]string             `json:"brokers"`
	Hooks   map[string]string             `json:"hooks"`
	Sources map[string]connect.SourceRule `json:"sources"`
	Sinks   map[string]connect.SinkRule   `json:"sinks"`
}

// connections has the brokers, webhooks, sources and sinks of a server, for all of its programs.
type connections struct {
	connect.Config
	memory atomic.Pointer[shortage.Watch] // nil before Run
	budget atomic.Pointer[node.Budget]    // likewise
	hooks  map[string]webhook.Hook
	door   connect.DoorFunc // for the sinks of views, and for Short; New sets it

	refuseChange func(context.Context) *msg.Error // see restoreHold.refuseChange; New sets it

	markHolds bool // see backup.ReadMark; a cluster asks its database
}

// registerConnect adds the flags. They refuse no value, because package flag would quote it with a password.
func (c *Config) registerConnect(set *flag.FlagSet) {
	addTo := func(list *[]string) func(string) error {
		return func(text string) error { *list = append(*list, text); return nil }
	}
	set.Func("broker", "`NAME=URL` of a broker for sources and sinks, such as main=kafka://127.0.0.1:9092, or of a PostgreSQL for an outbox and sinks of views; may be repeated", addTo(&c.Brokers))
	set.Func("hook", "`NAME=SCHEME:FILE` of a signed webhook; SCHEME is standard, github or stripe, and FILE has its secrets or is env:VARIABLE; may be repeated", addTo(&c.Hooks))
	set.StringVar(&c.Connect, "connect", "", "`file` with brokers, webhooks, sources and sinks in JSON")
}

// openConnections reads the files of a valid configuration. It connects to nothing.
func (c Config) openConnections() (*connections, error) {
	file, err := readConnectFile(c.Connect)
	if err != nil {
		return nil, fmt.Errorf("Config.Connect (--connect): %w", err)
	}

	all := &connections{Config: connect.Config{Brokers: map[string]broker.Conn{}, Sources: file.Sources, Sinks: file.Sinks, Databases: map[string]viewsink.Database{}}}
	all.Door = connect.DoorFunc(func(ctx context.Context, r *msg.Request) msg.Reply { return all.door(ctx, r) })
	var others connect.Shortage
	all.Short = func() bool {
		return all.memory.Load().Status().Short || all.budget.Load().IsShort() || (c.Cluster != "" && others.IsShort(all.door))
	}

	if all.Restored, all.markHolds, err = c.readMark(); err != nil {
		return nil, err
	}
	all.EventLogs = slices.ContainsFunc(c.Frontends, func(f Frontend) bool { _, ok := f.(cloudstateFrontend); return ok })

	var declared []*service.Webhook
	if c.App != nil {
		app := c.App.Program().(*service.Program)
		all.App = app.Describe()
		if err := declareSources(&all.Config, app); err != nil {
			return nil, err
		}
		declared = app.Webhooks
	}
	if c.Services.Listen != "" {
		all.App.Services = new(serviceDirectory)
	}

	err = eachNamed("broker", c.Brokers, file.Brokers, func(name, address string) error {
		if slices.Contains(connect.Reserved(), name) {
			return errors.New("rules use this word: choose another name")
		}
		if isDatabase(address) {
			return all.addDatabase(name, address, c.Drivers["postgres"])
		}
		conn, err := c.openBroker(address)
		if err == nil {
			all.Brokers[name] = conn
		}
		return err
	})

	err = errors.Join(err, all.openHooks(c.Hooks, file.Hooks, declared))
	if err == nil {
		err = errors.Join(all.checkRules(file), all.checkFrontends(c.Frontends))
	}
	if err != nil {
		all.close()
		return nil, err
	}
	return all, nil
}

// declareSources adds the sources of an app to its configuration. A source that is there already stays.
func declareSources(c *connect.Config, app *service.Program) (err error) {
	all := map[string]connect.SourceRule{}
	for _, s := range app.Sources {
		all[s.Name] = connect.SourceRule{From: s.From, To: s.To(), Key: s.Key, Start: s.Start, Tombstones: s.Tombstones, OnConflict: s.OnConflict}
		if mistake := c.CheckRule(new(all[s.Name])); mistake != nil {
			err = errors.Join(err, fmt.Errorf("%s: source %s: %s", s.At, s.Name, mistake.Message))
		}
	}
	maps.Copy(all, c.Sources)
	c.Sources = all
	return err
}

func (c *connections) checkRules(file connectFile) (err error) {
	for _, name := range slices.Sorted(maps.Keys(c.Sources)) {
		origin := "holdfast.Source"
		if _, found := file.Sources[name]; found {
			origin = "Config.Connect (--connect)"
		}
		if mistake := c.CheckSource(name, new(c.Sources[name])); mistake != nil {
			err = errors.Join(err, fmt.Errorf("%s: source %.64q: %s", origin, name, mistake.Message))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Sinks)) {
		if mistake := c.CheckSink(name, new(c.Sinks[name])); mistake != nil {
			err = errors.Join(err, fmt.Errorf("Config.Connect (--connect): sink %.64q: %s", name, mistake.Message))
		}
	}
	return err
}

func (c *connections) close() {
	for _, conn := range c.Brokers {
		conn.Close()
	}
}

func readConnectFile(name string) (f connectFile, err error) {
	if name == "" {
		return f, nil
	}
	text, err := textfile.Read(name)
	if err != nil {
		return f, err
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(&f); err == nil && decoder.Decode(new(any)) != io.EOF { //nolint:errorlint // Decode does not wrap it
		err = errors.New("text follows the object")
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	}
	if err != nil {
		return f, fmt.Errorf("%w; want a JSON object with brokers, hooks, sources and sinks", err)
	}
	return f, nil
}

// eachNamed visits the values of a flag, each NAME=VALUE, and then those of a file. It returns all errors.
func eachNamed(sort string, flags []string, file map[string]string, visit func(name, value string) error) (all error) {
	flags = slices.Clone(flags)
	for _, name := range slices.Sorted(maps.Keys(file)) {
		flags = append(flags, name+"="+file[name])
	}

	seen := map[string]bool{}
	for n, text := range flags {
		name, value, _ := strings.Cut(text, "=")
		var err error
		switch {
		case strings.Trim(value, "=") == "" || msg.ValidName(name) != nil: // a secret in base64 may end with =
			name = fmt.Sprint(n + 1)
			err = errors.New("want a name and a value: write NAME=VALUE, with a name of letters, digits, dots, dashes and underscores")
		case seen[name]:
			err = errors.New("the name comes twice")
		default:
			seen[name] = true
			err = visit(name, value)
		}
		if err != nil {
			all = errors.Join(all, fmt.Errorf("%s %s (--%[1]s): %[3]w", sort, name, err))
		}
	}
	return all
}
