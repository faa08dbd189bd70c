package brokertest

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestMemoryKeepsTheContract(t *testing.T) {
	m := &Memory{}
	Run(t, Rig{
		Conn:   m,
		Create: func(t *testing.T, topic string) { m.CreateTopic(t.Context(), topic, 1, 1) },
		Delete: func(t *testing.T, topic string) { m.DeleteTopic(t.Context(), topic) },
		Append: func(_ *testing.T, topic string, records ...broker.Record) { m.Append(topic, records...) },
		Trim:   func(_ *testing.T, topic string, before uint64) { m.Trim(topic, 0, before) },
		AddPartition: func(_ *testing.T, topic string) {
			defer m.change()()
			m.grow(topic, len(m.topics[topic].first)+1)
		},
	})
}
