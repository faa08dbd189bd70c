package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/inject"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

// kubernetesLine is the command line of the operator for Kubernetes.
type kubernetesLine struct {
	operator kubernetes.Config
	api      kube.Config
	listen   string
	level    slog.Level
}

func (c *commands) kubernetes() *cobra.Command {
	var l kubernetesLine
	run := &cobra.Command{
		Use:   "run --namespace NAMESPACE --name NAME --image IMAGE --server ADDRESS",
		Short: "Run the operator that the Helm chart installs",
		Long: "Run the operator that the Helm chart installs, until SIGINT or SIGTERM. It adds sidecars to the\n" +
			"pods of KAR and Cloudstate, runs StatefulServices, and scales idle Deployments to zero.\n\n" +
			"The port has TLS, and serves /inject, /healthz, /readyz and /metrics. The Secret, the Lease\n" +
			"and the MutatingWebhookConfiguration of --name must exist; the operator fills them in.\n" +
			"The sidecars get --server, but not the operator's token.",
		Example: "  holdfast kubernetes run --listen :9443 --namespace holdfast --name holdfast-operator \\\n" +
			"    --image registry.example/holdfast --server https://holdfast.holdfast.svc:7070",
		Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.runOperator(cmd, &l) },
	}

	f, o := run.Flags(), &l.operator
	f.StringVar(&l.listen, "listen", "127.0.0.1:9443", "`address` of the webhook")
	f.StringVar(&o.Namespace, "namespace", "", "`namespace` of the operator (required)")
	f.StringVar(&o.Name, "name", "", "`name` of its Service, Secret, Lease and MutatingWebhookConfiguration (required)")
	f.StringVar(&o.Image, "image", "", "`image` of the sidecars, with this program (required)")
	f.BoolVar(&o.Insecure, "insecure", false, "open the ports of Cloudstate's proxies, and the metrics of KAR's sidecars, without authentication")
	f.IntVar(&o.DrainSeconds, "drain-seconds", 0, "`seconds` that a deleted pod with a sidecar keeps serving; above 0 needs Kubernetes 1.30 (environment: HOLDFAST_DRAIN_SECONDS)")
	f.Func("sidecar-resources", "requests and limits of the sidecars, as `JSON` (default: they follow the pod)", func(text string) (err error) {
		o.Resources, err = inject.ParseResources(text)
		return err
	})
	f.StringSliceVar(&o.Hosts, "host", nil, "`names` or addresses for the certificate in addition to NAME.NAMESPACE.svc")
	f.StringVar(&l.api.Server, "api-server", "", "`URL` of Kubernetes' API server (default: that of the pod, with its service account)")
	f.StringVar(&l.api.TokenFile, "api-token-file", "", "with --api-server: `file` with the token, which may change")
	f.StringVar(&l.api.CAFile, "api-ca", "", "with --api-server: `file` with the CA certificate that signed its certificate")
	f.Var(spelling.NewLevel(&l.level), "log-level", "`level` of the log: debug, info, warn or error")

	cmd := &cobra.Command{Use: "kubernetes", Short: "Run KAR's and Cloudstate's manifests on Kubernetes", Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(run)
	return cmd
}

// complete checks the flags, and takes the missing ones from the pod.
func (l *kubernetesLine) complete(cmd *cobra.Command, getenv func(string) string) error {
	if !cmd.Flags().Changed("server") && getenv("HOLDFAST_SERVER") == "" {
		l.operator.Server = "" // in a sidecar, the default would be its own pod
	}
	if text := getenv("HOLDFAST_DRAIN_SECONDS"); text != "" && !cmd.Flags().Changed("drain-seconds") {
		if cmd.Flags().Set("drain-seconds", text) != nil {
			return usagef("HOLDFAST_DRAIN_SECONDS is %q, want a number such as 5", text)
		}
	}

	if err := l.operator.Validate(); err != nil {
		return usagef("%v", err)
	}
	_, port, _ := net.SplitHostPort(l.listen) // the port is empty after an error
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return usagef("--listen is %q, want HOST:PORT with a port up to 65535", l.listen)
	}

	if l.api.Server != "" {
		return nil
	}
	if given := cmp.Or(l.api.TokenFile, l.api.CAFile); given != "" {
		return usagef("the file %s has no effect without --api-server", given)
	}
	var inPod bool
	l.api, inPod = kube.InPod(getenv)
	if !inPod {
		return usagef("this process is not in a pod: give --api-server, --api-token-file and --api-ca")
	}
	return nil
}

func (c *commands) runOperator(cmd *cobra.Command, l *kubernetesLine) (err error) {
	o := &l.operator
	o.Server, o.HTTP = c.server, c.http
	if err := l.complete(cmd, c.process.Getenv); err != nil {
		return err
	}
	options := &slog.HandlerOptions{Level: l.level}
	o.Log = slog.New(slog.NewTextHandler(c.process.Stderr, options))
	if c.json {
		o.Log = slog.New(slog.NewJSONHandler(c.process.Stderr, options))
	}
	l.api.Log = o.Log
	if o.Client, err = kube.New(l.api); err != nil {
		return usagef("%v", err)
	}
	defer o.Client.Close()
	listener, err := net.Listen("tcp", l.listen)
	if err != nil {
		return fmt.Errorf("open the webhook's port: %w: choose another with --listen", err)
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the second signal ends the process
	return kubernetes.Run(ctx, *o, listener)
}
