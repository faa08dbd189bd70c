package main

import (
	"cmp"
	"go/ast"
	"go/types"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// metric is a row of metrics.md.
type metric struct{ Name, Type, Labels, Help, Note string }

// metricNotes add to the help of metrics.
var metricNotes = map[string]string{
	"holdfast_activities":                "They run, wait, or will be retried.",
	"holdfast_activity_attempts_total":   "The outcomes are `succeeded`, `failed`, `timed_out`, `not_served` and `interrupted` (the result was no longer needed).",
	"holdfast_checkpoint_age_seconds":    "A server without work publishes none.",
	"holdfast_checkpoint_failures_total": "They are retried.",
	"holdfast_outbox_bytes":              "Above a [limit](limits.md), new work is refused.",
	"holdfast_prepared_entities":         "A partition is stuck if this stays above 0.",
	"holdfast_queue_waiting":             "Every node reports the same values for the queues of its code: aggregate them with `max`.",
	"holdfast_remembered_answers":        "They belong to idempotency keys, sessions and sent requests.",
	"holdfast_replica_unfit":             "Only replicas have it.",
	"holdfast_replica_leader":            "Only replicas have it.",
	"holdfast_request_errors_total":      "The codes of the application count, too.",
	"holdfast_source_problem":            "Every node reports all sources and sinks: aggregate them with `max`.",
	"holdfast_store_memory_bytes":        "It may have two thirds of the limit; the rest is for work in progress.",
	"holdfast_turns_total":               "The modes are `update` and `read`.",
	"holdfast_unfit_runs":                "They also count as parked entities.",
	"holdfast_view_builds":               "Every node reports all views: aggregate them with `max`.",
	"cloudstate_commands_in_progress":    "It suits an autoscaler.",
}

// allMetrics returns the metrics of the server, the sidecar and the proxy by their prefix.
func allMetrics(t *testing.T, code *source) map[string][]metric {
	all := code.declaredMetrics()
	maps.Copy(all, serverMetrics(t))
	checkMentions(t, all)
	byPrefix := map[string][]metric{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		m.Note = metricNotes[name]
		prefix, _, _ := strings.Cut(name, "_")
		if strings.HasPrefix(name, "holdfast_operator_") {
			prefix = "operator"
		}
		byPrefix[prefix] = append(byPrefix[prefix], m)
	}
	return byPrefix
}

// checkMentions fails if the guide or a note names a metric that does not exist.
func checkMentions(t *testing.T, all map[string]metric) {
	for name := range metricNotes {
		if all[name].Help == "" {
			t.Errorf("metricNotes has %s, which is no metric", name)
		}
	}
	pages, _ := filepath.Glob(moduleRoot + "/docs/guide/*/*.md")
	mention := regexp.MustCompile("`(holdfast_[a-z_]+[a-z])`")
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range mention.FindAllStringSubmatch(string(text), -1) {
			isTable := found[1] == "holdfast_outbox" || found[1] == "holdfast_outbox_topics"
			if all[found[1]].Help == "" && !isTable && filepath.Base(page) != "metrics.md" {
				t.Errorf("%s mentions %s, which is no metric", page, found[1])
			}
		}
	}
}

// description matches the text of a prometheus.Desc.
var description = regexp.MustCompile(`fqName: "(holdfast_\w+)", help: "(.*?)", .*constLabels: \{(\w*).*\}, variableLabels: \{(.*?)\}`)

// serverMetrics returns the metrics of a running server, also those without values.
func serverMetrics(t *testing.T) map[string]metric {
	registry := prometheus.NewRegistry()
	s, err := server.New(server.Config{WithoutApp: true, DataDir: t.TempDir(), Partitions: 1, Listen: server.ListenOff, Registerer: registry, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	defer stop()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	gathered := map[string]string{}
	for _, f := range families {
		gathered[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	descriptions, all := make(chan *prometheus.Desc), map[string]metric{}
	go func() { registry.Describe(descriptions); close(descriptions) }()
	for d := range descriptions {
		if m := description.FindStringSubmatch(d.String()); m != nil {
			labels := strings.Fields(strings.ReplaceAll(m[3]+","+m[4], ",", " "))
			all[m[1]] = metric{Name: m[1], Type: cmp.Or(gathered[m[1]], counterOr(m[1], "gauge")), Labels: quoted(labels), Help: m[2]}
		}
	}
	return all
}

// counterOr returns the type of a metric of which only the name is known.
func counterOr(name, otherwise string) string {
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	return otherwise
}

// declaredMetrics returns the metrics that the code declares with a Name and a Help. They include
// those that need a replica, a sidecar or a proxy to run.
func (s *source) declaredMetrics() map[string]metric {
	all := map[string]metric{}
	var call *ast.CallExpr // the latest constructor of a metric with labels
	s.inspect("", "prometheus.", func(pkg string, n ast.Node) {
		if c, ok := n.(*ast.CallExpr); ok && strings.HasSuffix(lastName(c.Fun), "Vec") {
			call = c
		}
		options, ok := n.(*ast.CompositeLit)
		if !ok {
			return
		}
		fields := map[string]string{}
		for _, element := range options.Elts {
			if key, value := definition(element); key != nil {
				fields[types.ExprString(key)] = literal(value)
			}
		}
		m := metric{Name: fields["Name"], Help: fields["Help"]}
		switch {
		case m.Name == "" || m.Help == "":
			return
		case options.Type != nil:
			m.Type = strings.ToLower(strings.TrimSuffix(lastName(options.Type), "Opts"))
		case pkg == "proxy": // an element of its tables, which are repeated for each service
			m.Name, m.Type, m.Labels = "cloudstate_KIND_"+m.Name, counterOr(m.Name, "histogram"), "`entity_name`"
		}
		if call != nil && call.Args[0] == ast.Expr(options) {
			var labels []string
			for _, label := range call.Args[1].(*ast.CompositeLit).Elts {
				labels = append(labels, literal(label))
			}
			m.Labels = quoted(labels)
		}
		all[m.Name] = m
	})
	return all
}
