//go:build integration

package nats

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest/pipetest"
)

func TestNATSThatHalfFails(t *testing.T) {
	t.Parallel()
	p := startProcess(t, "")
	js := p.other()
	faulttest.RunRow(t, "nats", pipetest.Scenarios(&pipetest.Broker{
		Scheme: "nats", Driver: Open, Direct: p.open(broker.Config{}),
		Create: func(t *testing.T, name string) {
			_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name, Subjects: []string{name}})
			check(t, err)
		},
		Proxy:    func(t *testing.T) *faulttest.Proxy { return faulttest.New(t, faulttest.Config{Target: p.address}) },
		Database: func(t *testing.T) string { return database.ForTest(t).URL() },
		Fetch:    "CONSUMER.MSG.NEXT",
	}))
}
