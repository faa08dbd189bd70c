//go:build integration

package server

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The wharf extends the depot by the features of release 0.3.0 that each format can store: progress and pools in format 1,
// also the yard and a broker in format 2, and also views in format 3. Never change what it stores or asks for.

// tugs is a pool that has no worker while the data is written.
const tugs = "tugs"

var (
	tow    = holdfast.NewWorkflow[string, string]("tow")
	towed  = holdfast.NewProgress[crate](tow)
	ensign = holdfast.NewAttribute[string](tow, "ensign")
	haul   = holdfast.NewActivity[string, string]("haul")

	countsView  = holdfast.NewView[int, holdfast.Void]("counts")
	parcelsView = holdfast.NewView[string, crate]("parcels")
	towsView    = holdfast.NewView[string, string]("tows")
)

func wharfConfig(c Config, format int) Config {
	parts := []holdfast.Part{
		haul.Handle(func(_ context.Context, load string) (string, error) { return load + " hauled", nil }, holdfast.Pool(tugs), holdfast.Within(ages)),
		tow.Handle(func(ctx *holdfast.WorkflowContext, load string) (string, error) {
			towed.Set(ctx, crateOf(load))
			if format >= 3 {
				ensign.Set(ctx, load+" ensign")
			}
			if load == "heavy" {
				return haul.Call(ctx, load)
			}
			return load, nil
		}).Retain(ages),
	}
	if format >= 2 {
		parts = append(parts, yardParts()...)
		memory := wharfBroker()
		c.Brokers = []string{"main=kafka://127.0.0.1:1"}
		c.Drivers = map[string]broker.Driver{"kafka": func(broker.Config) (broker.Conn, error) { return memory, nil }}
	}
	if format >= 3 {
		parts = append(parts, wharfIndexes()...)
	}
	c.App = depotApp(parts...)
	return c
}

func wharfIndexes() []holdfast.Part {
	return []holdfast.Part{
		holdfast.Index(racks, countsView, 1, func(key string, r rack, rows *holdfast.Rows[int, holdfast.Void]) {
			rows.Add(key, r.Count, holdfast.None)
		}),
		holdfast.IndexEntries(racks, func(r *rack) *holdfast.Map[string, crate] { return &r.Parcels }, parcelsView, 1,
			func(key, name string, p crate, rows *holdfast.Rows[string, crate]) { rows.Add(key, name, p) }),
		holdfast.IndexRuns(tow, towsView, 1, func(run holdfast.RunInfo, load string, rows *holdfast.Rows[string, string]) {
			value, _ := ensign.Get(run)
			rows.Add(run.ID, load, value)
		}),
	}
}

// wharfBroker has the records that the sources have read, and none of those that the sinks have written.
// Sources store the ids of topics, which follow from this order.
func wharfBroker() *brokertest.Memory {
	memory := new(brokertest.Memory)
	for _, key := range slices.Concat(depotKeys, laterKeys) {
		memory.Append(key+"-in", rackRecord(key, crateText("old")), rackRecord(key, "no crate"))
		_, _ = memory.CreateTopic(context.Background(), key+"-out", 1, 1) // it cannot fail
	}
	return memory
}

func rackRecord(key, value string) broker.Record {
	return broker.Record{Key: []byte(key + "-source"), Value: []byte(value)}
}

// fillWharf stores what all formats add to the depot. Each sink is paused with something that it has not written.
func (d depot) fillWharf() {
	d.t.Helper()
	d.do("POST workflows/tow/KEY-light", `"light"`, "")
	d.do("POST workflows/tow/KEY-heavy", `"heavy"`, "")
	d.await("workflows/tow/KEY-light", `"completed"`)
	d.await("workflows/tow/KEY-heavy", tugs)

	d.fillYard()
	d.do("PUT sources/KEY", `{"from":"main/KEY-in","to":"entity/rack/stow"}`, "")
	d.await("entities/rack/KEY-source", `["old"]`)
	d.await("sources/KEY/letters", `"offset":1`)
	d.do("POST topics/KEY-out", eventText("written"), "")
	d.do("PUT sinks/KEY", `{"from":"topic/KEY-out","to":"main/KEY-out"}`, "")
	d.await("sinks/KEY", `"lag":0`, `"next":1`)
	d.do("POST sinks/KEY/pause", "", "")
	d.do("POST topics/KEY-out", eventText("held"), "")

	to := "topic/KEY-rows"
	if d.hasTables() {
		to = "db/holdfast.tows_KEY" // in the schema that is dumped
	}
	d.do("PUT sinks/KEY-rows", `{"from":"view/tows","to":"`+to+`"}`, "")
	d.awaitSunk("light")
	d.do("POST sinks/KEY-rows/pause", "", "")
	d.do("POST workflows/tow/KEY-held", `"held"`, "")
	d.await("workflows/tow/KEY-held", `"completed"`)
}

// finishWharf checks the data of fillWharf, and continues it. It follows finishEntities.
func (d depot) finishWharf(format int) {
	d.t.Helper()
	d.await("workflows/tow/KEY-light/progress", crateText("light"))
	d.await("workflows/tow/KEY-heavy", `"completed"`, `"heavy hauled"`)
	if format >= 2 {
		d.finishYard()
		d.finishBroker()
	}
	if format >= 3 {
		d.await("workflows/tow/KEY-light", `"light ensign"`)
		d.await("views/tows/KEY-light", `"light ensign"`)
		d.await("views/counts/KEY-completed", `"order":1`)
		d.await("views/parcels/KEY", crateText("first"), crateText("second"), crateText("third"))
		d.await("sinks/KEY-rows", `"paused":true`)
		d.do("POST sinks/KEY-rows/resume", "", "")
		d.awaitSunk("light")
		d.awaitSunk("held")
	}
}

// finishBroker checks that the source and the sink go on from their positions.
func (d depot) finishBroker() {
	d.t.Helper()
	conn, _ := d.config.Drivers["kafka"](broker.Config{})
	memory := conn.(*brokertest.Memory)
	memory.Append(d.text("KEY-in"), rackRecord(d.key, crateText("new")))
	d.await("entities/rack/KEY-source", `["old","new"]`)
	d.await("sources/KEY/letters", `"offset":1`)
	d.await("sinks/KEY", `"paused":true`, `"lag":1`)
	d.do("POST sinks/KEY/resume", "", "")
	d.await("sinks/KEY", `"lag":0`)
	if got := memory.Records(d.text("KEY-out")); len(got) != 1 || !strings.Contains(string(got[0].Value), `"held"`) {
		d.t.Errorf("the sink has written %+v, want only the held event", got)
	}
}

// hasTables reports whether the sink of the view writes to a table of the cluster's database, and not to a topic.
func (d depot) hasTables() bool { return slices.Contains(d.config.Brokers, "db="+d.config.Cluster) }

// awaitSunk waits until the sink of the view has written the row of a run.
func (d depot) awaitSunk(load string) {
	d.t.Helper()
	if !d.hasTables() {
		d.await("topics/KEY-rows/events?from=0", `"key":"KEY-`+load+`"`, load+" ensign")
		return
	}
	conn, err := pgx.Connect(d.t.Context(), d.config.Cluster)
	if err != nil {
		d.t.Fatal(err)
	}
	defer conn.Close(d.t.Context())
	livetest.Eventually(d.t, "the table has the row "+load, func() bool {
		var value string
		err := conn.QueryRow(d.t.Context(), d.text("SELECT value #>> '{}' FROM holdfast.tows_KEY WHERE key = 'KEY-"+load+"'")).Scan(&value)
		return err == nil && value == load+" ensign"
	})
}
