//go:build integration

package outbox_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/outbox"
	"github.com/holdfast-io/holdfast/server"
)

// schemas gives each topic the tables of a schema with its name. A topic of an outbox exists as long as its tables do.
type schemas struct {
	broker.Conn // of the schema public
	*rig
	open  broker.Driver
	conns sync.Map
}

func (s *schemas) openIn(schema string) broker.Conn {
	address, err := url.Parse(s.url)
	must(s.T, err)
	query := address.Query()
	query.Set("search_path", schema)
	address.RawQuery = query.Encode()
	conn, err := s.open(broker.Config{URL: address.String(), CheckEvery: 10 * time.Millisecond})
	must(s.T, err)
	s.Cleanup(conn.Close)
	return conn
}

func (s *schemas) of(topic string) broker.Conn {
	conn, _ := s.conns.Load(topic)
	return conn.(broker.Conn)
}

func (s *schemas) Bounds(ctx context.Context, topic string, since time.Time) (broker.Bounds, error) {
	return s.of(topic).Bounds(ctx, topic, since)
}

func (s *schemas) OpenReader(ctx context.Context, source, topic string, from broker.Position) (broker.Reader, error) {
	return s.of(topic).OpenReader(ctx, source, topic, from)
}

func (s *schemas) exec(t *testing.T, statement string, arguments ...any) {
	t.Helper()
	_, err := s.db.ExecContext(t.Context(), statement, arguments...)
	must(t, err)
}

func (s *schemas) append(t *testing.T, topic string, records ...broker.Record) {
	for _, r := range records {
		var value any = string(r.Value)
		if r.Null {
			value = nil
		}
		headers := map[string]string{}
		for _, h := range r.Headers {
			headers[h.Name] = h.Value
		}
		object, err := json.Marshal(headers)
		must(t, err)
		s.exec(t, "INSERT INTO "+topic+".holdfast_outbox (topic, key, value, headers) VALUES ($1, $2, $3, $4)", topic, string(r.Key), value, string(object))
	}
}

func TestOutboxKeepsTheContractOfBrokers(t *testing.T) {
	var config server.Config
	outbox.Brokers()(&config)
	s := &schemas{rig: newRig(t, nil, false), open: config.Drivers["postgres"]}
	s.Conn = s.openIn("public")
	brokertest.Run(t, brokertest.Rig{
		Conn: s, Append: s.append, OnlyText: true,
		Create: func(t *testing.T, topic string) {
			s.exec(t, fmt.Sprintf("CREATE SCHEMA %s; SET LOCAL search_path = %[1]s; %s", topic, outbox.Schema))
			s.conns.LoadOrStore(topic, s.openIn(topic))
		},
		Delete: func(t *testing.T, topic string) { s.exec(t, "DROP SCHEMA "+topic+" CASCADE") },
		Trim: func(t *testing.T, topic string, before uint64) {
			s.exec(t, "DELETE FROM "+topic+".holdfast_outbox WHERE position < $1", before)
		},
	})
}
