// Package kubernetes is the operator: the server of the admission webhook, its certificate, and
// the controller of Cloudstate's StatefulService. docs/design/kubernetes-operator.md#the-operator-for-kubernetes gives the reasons.
//
// Invariants:
//
//  1. A renewed authority signs only after it has been in the registration's caBundle for
//     trustDelay, and the one before it stays there.
//  2. Each change of an object names the version that it has read, so several pods may run.
//  3. Each pod serves the webhook. Only the holder of the Lease runs the controllers.
//  4. The controller changes and deletes only objects that the StatefulService owns.
//  5. The controller sends nothing to the Holdfast server, so it deletes no data.
//
// The operator stores nothing outside the API server, and reads no Secret but its own.
package kubernetes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/inject"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/scale"
)

// answerTime is the longest time for which the API server waits for a webhook.
const answerTime = 30 * time.Second

// Config describes an operator. Errors name its fields by their flags.
type Config struct {
	Namespace string   // of the operator
	Name      string   // of its Service, Secret, Lease and MutatingWebhookConfiguration
	Hosts     []string // further names and addresses in its certificate
	Image     string   // of the sidecars
	Server    string   // the address of Holdfast, for the sidecars and for the demand
	Insecure  bool     // passed on to the sidecars

	DrainSeconds int               // see inject.Config
	Resources    *inject.Resources // see inject.Config

	Client *kube.Client
	HTTP   *http.Client // with the login for Server
	Log    *slog.Logger
}

var dnsLabel = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// Validate checks the fields that are flags.
func (c Config) Validate() error {
	for _, f := range []struct{ flag, value, meaning string }{
		{"--namespace", c.Namespace, "the namespace of the operator"},
		{"--name", c.Name, "the name of the operator's Service, Secret and webhook"},
		{"--image", c.Image, "the image of the sidecars"},
		{"--server", c.Server, "the address at which pods reach Holdfast"},
	} {
		if f.value == "" {
			return fmt.Errorf("%s is missing: it is %s", f.flag, f.meaning)
		}
	}

	const label = "%s is %q: want up to 63 small letters, digits and inner hyphens"
	switch {
	case !dnsLabel.MatchString(c.Namespace):
		return fmt.Errorf(label, "--namespace", c.Namespace)
	case !dnsLabel.MatchString(c.Name):
		return fmt.Errorf(label, "--name", c.Name)
	case c.DrainSeconds < 0:
		return fmt.Errorf("--drain-seconds is %d, want at least 0", c.DrainSeconds)
	case strings.ContainsFunc(c.Image, unicode.IsSpace):
		return fmt.Errorf("--image is %q, want a name without spaces", c.Image)
	}

	for _, host := range c.Hosts {
		if err := web.ValidHost(host); err != nil {
			return fmt.Errorf("--host is %q: %w", host, err)
		}
	}
	return nil
}

// operator has the parts that the tasks of one process share.
type operator struct {
	Config
	metrics *metrics
}

// Run serves the webhook on a listener, which it closes, and runs the controllers, until the context
// ends. It outlasts all failures of the API server: the log and /readyz have them.
func Run(ctx context.Context, config Config, listener net.Listener) error {
	defer listener.Close()
	o := &operator{config, newMetrics()}
	certifier, err := newCertifier(o)
	if err != nil {
		return err
	}

	server := web.NewServer(web.Config{
		Handler: o.routes(certifier), Address: listener.Addr(), Hosts: o.hostsAt(listener.Addr()),
		Refuse: func(w http.ResponseWriter, _ *http.Request, reason error) {
			http.Error(w, reason.Error(), http.StatusForbidden)
		},
		ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelWarn), // it shows an API server that distrusts the certificate
	})
	server.TLSConfig = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certifier.served.Load(), nil }}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var tasks sync.WaitGroup
	tasks.Go(func() {
		defer cancel()
		err = server.ServeTLS(listener, "", "")
	})
	tasks.Go(func() { certifier.run(ctx) })
	tasks.Go(func() { o.lead(ctx, o.control) })
	o.Log.Info("operator is serving", "listen", listener.Addr().String(), "namespace", o.Namespace, "name", o.Name, "server", o.Server)

	<-ctx.Done()
	o.shutDown(context.WithoutCancel(ctx), server)
	tasks.Wait()
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the webhook: %w", err)
	}
	return nil
}

// hostsAt returns the names that requests may have. In a pod, probes name its address, so all are allowed.
func (o *operator) hostsAt(address net.Addr) []string {
	if tcp, ok := address.(*net.TCPAddr); ok && tcp.IP.IsLoopback() {
		return append([]string{o.Name + "." + o.Namespace + ".svc"}, o.Hosts...)
	}
	return nil
}

// shutDown ends the server after the requests in progress.
func (o *operator) shutDown(ctx context.Context, server *http.Server) {
	o.Log.Info("operator is stopping")
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if server.Shutdown(ctx) != nil {
		_ = server.Close() // the clients have given up
	}
}

// routes returns the handler of the port.
func (o *operator) routes(c *certifier) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /inject", promhttp.InstrumentHandlerDuration(o.metrics.admissions, inject.New(o.sidecars())))
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := c.ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}

// control runs the controllers until the context ends.
func (o *operator) control(ctx context.Context) {
	var controllers sync.WaitGroup
	controllers.Go(func() { o.controlServices(ctx) })
	controllers.Go(func() {
		scale.Run(ctx, scale.Config{Client: o.Client, Server: o.Server, HTTP: o.HTTP, Log: o.Log, Metrics: o.metrics.scaler})
	})
	controllers.Wait()
}

func (o *operator) sidecars() inject.Config {
	return inject.Config{Image: o.Image, Server: o.Server, Insecure: o.Insecure, Log: o.Log, DrainSeconds: o.DrainSeconds, Resources: o.Resources, Limits: o.limits}
}

// limitsTime leaves most of the ten seconds that the API server gives to the admission of a pod.
const limitsTime = 3 * time.Second

// limits returns the items of the LimitRanges of a namespace. A cache could lack one that was applied with the pod.
func (o *operator) limits(ctx context.Context, namespace string) (all []inject.Limit, err error) {
	if !dnsLabel.MatchString(namespace) {
		return nil, fmt.Errorf("%.100q is no namespace", namespace)
	}
	ctx, cancel := context.WithTimeout(ctx, limitsTime)
	defer cancel()
	var list struct {
		Items []struct {
			Spec struct{ Limits []inject.Limit }
		}
	}
	if err := o.Client.Get(ctx, "/api/v1/namespaces/"+namespace+"/limitranges", &list); err != nil {
		return nil, fmt.Errorf("read the LimitRanges: %w", err)
	}
	for _, item := range list.Items {
		all = append(all, item.Spec.Limits...)
	}
	return all, nil
}

// watch reports the events of a collection, except for the failures, which it counts.
func (o *operator) watch(ctx context.Context, path string, report func(kube.Event)) {
	failures := o.metrics.failures.WithLabelValues("watch")
	o.Client.Watch(ctx, path, func(e kube.Event) {
		if e.Type == kube.Failed {
			failures.Inc()
		} else {
			report(e)
		}
	})
}

// signal wakes the goroutine that receives from a channel with room for one value.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
