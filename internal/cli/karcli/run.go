package karcli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
)

func runFlags(s *settings) {
	f := s.set
	timeFlags(s)
	s.access.Register(f)
	s.own.Register(f)
	f.StringVar(&s.service, "service", "", "`name` of the service that the application offers")
	f.StringVar(&s.actors, "actors", "", "`types` of actors that the application offers, separated by commas")
	f.DurationVar(&s.collect, "actor_collector_interval", 10*time.Second, "deactivate actors after this idle time; 0: never")
	f.Func("actor_reminder_interval", "ignored: reminders have no polling interval", func(string) error { s.ignored["actor_reminder_interval"] = true; return nil })
	f.Func("actor_reminder_acceptable_delay", "ignored", func(string) error { s.ignored["actor_reminder_acceptable_delay"] = true; return nil })
	f.IntVar(&s.appPort, "app_port", s.envPort("KAR_APP_PORT", 8080), "`port` of the application")
	f.IntVar(&s.runtimePort, "runtime_port", s.envPort("KAR_RUNTIME_PORT", 0), "`port` of the REST interface for the application; 0: any")
	f.Var(&s.hosts, "host", "a `name` for the REST interface in addition to localhost; may be repeated")
	f.BoolVar(&s.sidecarMode, "sidecar_mode", false, "run only the sidecar")
	f.BoolVar(&s.kubernetes, "kubernetes_mode", false, "listen on all interfaces; other hosts get only the health check, unless they authenticate")
	f.BoolVar(&s.h2c, "h2c", false, "call the application with HTTP/2")
	f.StringVar(&s.hostname, "hostname", "localhost", "`host` of the application")
	f.BoolVar(&s.cancel, "cancel", false, "cancel calls from outside that have not started when this process ends")
	f.DurationVar(&s.away, "server_away_limit", time.Minute, "after this time without a server, end COMMAND, or else begin a new session; 0: never")
	f.DurationVar(&s.drain, "drain", 0, runner.PauseHelp)
	f.DurationVar(&s.stopTime, "stop_timeout", sidecar.StopTimeDefault, "at a stop, after -drain: longest wait for deactivations and, without COMMAND, for running methods; also the longest wait for a COMMAND that has closed its port")
	f.BoolVar(&s.probes, "app_probes", false, "serve the probes with which Kubernetes restarts an application that has outlived its sidecar")
	f.DurationVar(&s.silence, "app_silence_limit", 2*time.Minute, "with -app_probes: fail the liveness of an application that does not respond for this time; 0: never")
	f.BoolVar(&s.openMetrics, "open_metrics", false, "with -kubernetes_mode: other hosts get /metrics without authentication")
	f.BoolVar(&s.noOverloadControl, "no_overload_control", false, "send tells, reminders and events at once, even to a busy application; with -data, also applies to the server")
	f.BoolVar(&s.trustClosed, "trust_closed_connections", false, "retry a callback whose connection has closed without ending the application; only if its code has ended by then")
	f.DurationVar(&s.idle, "idle", 0, "stop the application after this time without work, and start it for the next; 0: never")
}

// refuseEmptyFlags makes an empty value an error for the flags that Holdfast adds. The scripts and manifests
// of KAR may leave its own flags empty.
func (s *settings) refuseEmptyFlags() {
	ofKAR := []string{"app", "service", "actors", "hostname", "v"}
	s.set.VisitAll(func(f *flag.Flag) {
		if strings.HasPrefix(f.Usage, "ignored") {
			ofKAR = append(ofKAR, f.Name)
		}
	})
	spelling.RefuseEmpty(s.set, ofKAR...)
}

// dismissWait bounds the wait for running methods after SIGTERM, with -kubernetes_mode, -idle or -drain. A call that has
// arrived during a scale-down usually ends within it; a longer one ends with a COMMAND, and is repeated by the next process.
const dismissWait = 2 * time.Second

const timeoutHelp = "longest wait of a call for a process that offers its target; 0: none"

func timeFlags(s *settings) {
	s.set.DurationVar(&s.busy, "actor_busy_timeout", 2*time.Minute, "longest wait of a call in its actor's queue; 0: none")
	s.set.DurationVar(&s.missing, "missing_component_timeout", 2*time.Minute, timeoutHelp)
}

func (s *settings) envPort(name string, otherwise int) int {
	if port, err := strconv.Atoi(s.process.Getenv(name)); err == nil {
		return port
	}
	return otherwise
}

// names splits a list at its commas.
func names(list string) (found []string) {
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			found = append(found, name)
		}
	}
	return found
}

// run runs the sidecar in this process, and the application in a child process.
func run(ctx context.Context, s *settings) int {
	for _, name := range append(names(s.actors), s.service) {
		if strings.Contains(name, "/") {
			return s.usageError("%q: want the name of a service or a type without a slash", name)
		}
	}
	switch {
	case s.drain < 0:
		return s.usageError("-drain %v: want a time of at least 0, such as 5s", s.drain)
	case s.stopTime <= 0:
		return s.usageError("-stop_timeout %v: want a time above 0, such as 30s", s.stopTime)
	case s.probes && s.set.NArg() > 0:
		return s.usageError("-app_probes has no effect with a COMMAND, which ends with its sidecar")
	case s.silence < 0:
		return s.usageError("-app_silence_limit %v: want a time of at least 0, such as 2m", s.silence)
	case s.idle < 0:
		return s.usageError("-idle %v: want a time above 0, such as 5m", s.idle)
	case s.idle > 0 && s.set.NArg() == 0:
		return s.usageError("-idle needs a COMMAND to stop and start: on Kubernetes, annotate the Deployment with holdfast.io/idle")
	case s.idle > 0 && s.service == "" && len(names(s.actors)) == 0:
		return s.usageError("-idle needs -service or -actors: only their invocations start the application again")
	}
	if s.access.Insecure {
		fmt.Fprintln(s.process.Stderr, "kar: warning: with -insecure, ports beyond loopback need neither TLS nor a login")
	}
	s.own.Address, s.own.Options, s.own.Guard, s.own.Logger = s.server, s.process.Options, s.access, s.logger()
	s.own.NoOverloadControl = s.noOverloadControl
	code, err := s.own.With(ctx, s.runSidecar)
	if err != nil {
		return s.fail("kar: %v", err)
	}
	return code
}

// runSidecar returns the exit code of the application.
func (s *settings) runSidecar(ctx context.Context, to runner.Access) (code int, err error) {
	host := "127.0.0.1"
	if s.kubernetes {
		host = ""
	}
	if s.own.Data != "" {
		s.login = login.Login{} // the environment may have that of another server
	}
	exited, application := make(chan struct{}), net.JoinHostPort(s.hostname, strconv.Itoa(s.appPort))
	var gate *idle.Gate
	if s.idle > 0 {
		gate = idle.NewGate()
	}
	side, err := sidecar.New(sidecar.Config{
		App: s.app, Service: s.service, Types: names(s.actors), Server: to.Address, Listen: net.JoinHostPort(host, strconv.Itoa(s.runtimePort)),
		Hosts: s.hosts, Application: application, H2C: s.h2c, Cancel: s.cancel, BusyTimeout: max(s.busy, 0), StartWithin: max(s.missing, 0),
		CollectInterval: s.collect, AwayMax: s.away, Logger: s.logger(), Exited: exited, Login: s.login, Local: to.Sidecars, Access: s.access, Gate: gate,
		Detached: s.set.NArg() == 0, Probes: s.probes, SilenceMax: s.silence, OpenMetrics: s.openMetrics, TrustClosed: s.trustClosed,
		StopTime: s.stopTime, NoOverloadControl: s.noOverloadControl,
	})
	if err != nil {
		return 0, fmt.Errorf("listen on port %d (-runtime_port): %w", s.runtimePort, err)
	}
	stdout, stderr := launcher.Stamped(terminal.Raw(s.process.Stdout), terminal.Raw(s.process.Stderr))
	return runner.Run(ctx, runner.Config{
		Worker: side, Server: to.Address, Logger: s.logger(),
		Application: launcher.Config{Command: s.set.Args(), Stdout: stdout, Stderr: stderr, WholeGroup: true, Environment: []string{
			fmt.Sprintf("KAR_RUNTIME_PORT=%d", side.Port()), fmt.Sprintf("KAR_APP_PORT=%d", s.appPort),
			fmt.Sprintf("KAR_REQUEST_TIMEOUT=%d", s.retryLimit.Milliseconds()),
		}},
		Ready: func() { s.logger().Info("ready", "runtime_port", side.Port()) },
		Exited: func() {
			if ctx.Err() != nil { // a signal for both processes may end the application before Drain begins
				side.Dismiss(ctx)
			}
			close(exited)
		},
		Fenced: func(err error) bool { return errors.Is(err, sidecar.ErrStale) },
		Doomed: side.Doomed(),
		Drain: func(ctx context.Context) {
			soon, cancel := context.WithTimeout(ctx, dismissWait)
			defer cancel()
			if !s.kubernetes && s.idle == 0 && s.drain == 0 {
				cancel()
			}
			side.Dismiss(soon)
			side.Drain(ctx)
			side.Linger(ctx)
		},
		DrainTime: s.stopTime,
		Pause:     s.drain, Address: application, Pausing: side.Drain,
		Idle: s.idle, Gate: gate, Stopping: side.Stopping, Stopped: side.Stopped,
	})
}
