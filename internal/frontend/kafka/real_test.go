//go:build integration

package kafka

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// One process serves all subtests, because its start takes seconds.
func TestRealBroker(t *testing.T) {
	kafka := kafkatest.Start(t)
	t.Run("Scenarios", func(t *testing.T) { scenarios(t, kafka.Address) })
	t.Run("BusyPartitionsStarveNoOther", func(t *testing.T) { newRig(t, kafka.Address, 12).fair() })
	t.Run("MemoryOfAReaderDoesNotGrowWithTheBacklog", func(t *testing.T) { backlogs(t, kafka.Address, 100) })
	t.Run("Connections", func(t *testing.T) { connections(t, kafka) })
	t.Run("MissingACLIsNamed", func(t *testing.T) { newRig(t, kafka.Address, 1).denied(kafka) })
	t.Run("RestartLosesAndRepeatsNothing", func(t *testing.T) { newRig(t, kafka.Address, 1).restart(kafka) })
	t.Run("WriterNamesTheRefusedRecord", func(t *testing.T) { refusals(t, kafka.Address) })
	t.Run("BatchThatIsTooLargeNamesItsEnd", func(t *testing.T) { newRig(t, kafka.Address, 1).oversized() })
	t.Run("UncleanElectionLosesThePosition", func(t *testing.T) { newRig(t, kafka.Address, 1).unclean(kafka) })
}

// fair needs the real broker, whose sessions put a partition last when it has had its turn.
func (x *rig) fair() {
	const each = 8000 // 8 MB, in batches of 16 kB
	x.bounds()
	client, value := x.plain(kgo.ProducerBatchMaxBytes(16<<10), kgo.ProducerBatchCompression(kgo.NoCompression())), make([]byte, 1000)
	all := []*kgo.Record{{Partition: 3}}
	for n := range 2 * each {
		all = append(all, &kgo.Record{Partition: int32(n % 2), Value: value})
	}
	x.ok(client.ProduceSync(x.ctx, all...).FirstErr())
	r := x.open()
	for next := []uint64{0, 0, 0, 0}; min(next[0], next[1], next[3]) == 0; {
		if next = must(r.Read(x.ctx, 100, 1<<20)).Next; max(next[0], next[1]) == each {
			x.Fatalf("one partition was read to its end before another began: %v", next)
		}
	}
}

func login(kafka *kafkatest.Broker, user, mechanism, password string) broker.Config {
	return broker.Config{
		Addresses: []string{kafka.LoginAddress}, TLS: kafka.TLS, User: user, Mechanism: mechanism, CheckEvery: often,
		Password: func() (string, error) { return password, nil },
	}
}

func connections(t *testing.T, kafka *kafkatest.Broker) {
	const wrong = "wrong-secret"
	stranger := must(must(authority.New()).Config(kafka.TLS.ServerName))
	anonymous, distrustful, forged := kafka.TLS.Clone(), kafka.TLS.Clone(), kafka.TLS.Clone()
	anonymous.Certificates, distrustful.RootCAs, forged.Certificates = nil, stranger.RootCAs, stranger.Certificates
	at := func(address string, c *tls.Config) broker.Config {
		return broker.Config{Addresses: []string{address}, TLS: c}
	}
	needless := login(kafka, kafkatest.User, broker.Plain, kafkatest.Password)
	needless.Addresses = []string{kafka.TLSAddress}
	type trial struct {
		config broker.Config
		advice string // empty: it works
	}
	trials := map[string]trial{
		"TLS":                   {at(kafka.TLSAddress, anonymous), ""},
		"a certificate":         {at(kafka.MutualAddress, kafka.TLS), ""},
		"a wrong authority":     {at(kafka.TLSAddress, distrustful), "check ca-file"},
		"no certificate":        {at(kafka.MutualAddress, anonymous), "cert-file"},
		"a wrong certificate":   {at(kafka.MutualAddress, forged), "cert-file"},
		"TLS at a plain port":   {at(kafka.Address, anonymous), "that TLS"},
		"no TLS at a TLS port":  {at(kafka.TLSAddress, nil), "TLS"},
		"no login":              {at(kafka.LoginAddress, anonymous), "the login"},
		"a login without a use": {needless, "remove the user"},
	}
	for _, mechanism := range []string{broker.Plain, broker.SCRAM256, broker.SCRAM512} {
		trials[mechanism] = trial{login(kafka, kafkatest.User, mechanism, kafkatest.Password), ""}
		trials[mechanism+" with a wrong secret"] = trial{login(kafka, kafkatest.User, mechanism, wrong), "refused the login"}
	}
	for name, c := range trials {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, kafka.Address, 1)
			if x.conn = x.dial(c.config); c.advice == "" {
				w, _ := x.writer(true)
				x.ok(w.Write(x.ctx, records("a"), broker.Mark{Next: 1}))
				x.equal("values", x.readTo(x.open(), 1), "a")
				return
			}
			err := x.conn.CheckWritable(x.ctx, x.topic)
			x.fails(err, nil, c.advice)
			for _, banned := range []string{wrong, kafkatest.Password, "in time"} {
				x.equal(fmt.Sprintf("%q has %q", err, banned), strings.Contains(err.Error(), banned), false)
			}
		})
	}
}

// denied grants the ACLs that the errors name, one by one.
func (x *rig) denied(kafka *kafkatest.Broker) {
	x.append(records("a")...)
	from := broker.Position{ID: x.bounds().ID, Next: []uint64{0}}
	guest := x.dial(login(kafka, kafkatest.Guest, broker.Plain, kafkatest.Password))
	read := func() error {
		r, err := guest.OpenReader(x.ctx, x.topic, x.topic, from)
		if err == nil {
			defer r.Close()
			_, err = r.Read(x.ctx, 1, 1000)
		}
		return err
	}
	write := func(exactlyOnce bool) func() error {
		return func() error {
			w, _, err := guest.OpenWriter(x.ctx, x.topic, x.topic, exactlyOnce)
			if err == nil {
				defer w.Close()
				err = w.Write(x.ctx, records("b"), broker.Mark{Next: 1})
			}
			return err
		}
	}
	for _, step := range []struct {
		try       func() error
		advice    string
		resource  *kadm.ACLBuilder
		operation kadm.ACLOperation
	}{
		{read, "allow Read for a source", kadm.NewACLs().Topics(x.topic), kadm.OpDescribe},
		{read, "allow Read for a source", kadm.NewACLs().Topics(x.topic), kadm.OpRead},
		{write(false), "allow Write on the topic", kadm.NewACLs().Topics(x.topic), kadm.OpWrite},
		{write(true), "allow Write on the transactional ids", kadm.NewACLs().TransactionalIDs(sinkPrefix), kadm.OpWrite},
		{write(true), "allow Read on the groups", kadm.NewACLs().Groups(sinkPrefix), kadm.OpRead},
	} {
		err := step.try()
		x.fails(err, nil, step.advice)
		x.equal("transactions are denied", errors.Is(err, broker.ErrNoTransactions), strings.HasSuffix(step.advice, "ids") || strings.HasSuffix(step.advice, "groups"))
		acl := step.resource.ResourcePatternType(kadm.ACLPatternPrefixed).Allow("User:" + kafkatest.Guest).AllowHosts().Operations(step.operation)
		x.ok(must(x.admin.CreateACLs(x.ctx, acl))[0].Err)
		livetest.Eventually(x, "the ACL", func() bool { return len(must(x.admin.DescribeACLs(x.ctx, acl))[0].Described) > 0 })
	}
	x.ok(read())
	x.ok(write(true)())
}

func (x *rig) restart(kafka *kafkatest.Broker) {
	patient := *x // its reader makes no check while the broker is away
	patient.conn = x.dial(broker.Config{Addresses: []string{x.address}})
	checking, running := x.open(), patient.open()
	w, _ := x.writer(true)
	plain, _ := x.writer(false)
	x.ok(w.Write(x.ctx, records("a"), broker.Mark{Next: 1}))
	x.equal("values", x.readTo(running, 2), "a")
	x.begin(w)
	kafka.Kill()
	x.fails(x.failure(checking), nil, "check that it runs")
	x.fails(x.conn.CheckWritable(x.ctx, x.topic), nil, "check that it runs")
	w.Close()
	kafka.Restart(x)
	w, mark := x.writer(true)
	x.equal("mark", mark, broker.Mark{Next: 1})
	x.ok(plain.Write(x.ctx, records("b"), broker.Mark{}))
	x.ok(w.Write(x.ctx, records("c"), broker.Mark{Next: 2}))
	x.equal("values of the running reader", x.readTo(running, 7), "b c")
	x.equal("values of a new reader", x.readTo(x.open(), 7), "a b c")
}
