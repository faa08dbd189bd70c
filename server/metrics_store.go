package server

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
)

// describe returns the figures of the stores, with those of their partitions. The stores may be zero.
func (s *stores) describe(n *node.Stats) *answer.Store {
	if s.stats == nil {
		return new(answer.Store)
	}

	now := &n.Partitions
	total := n.Totals().Partitions
	files := s.stats()
	a := &answer.Store{
		MemoryBytes: int64(now.CacheBytes) + files.CacheBytes + files.MemtableBytes, MemoryLimitBytes: s.bytes,
		InMemory: now.Cached, Hits: total.Hits, Loads: total.Loads, FailedLoads: total.LoadFailures, BlockingReads: total.BlockingReads,
		Evictions: total.Evictions, Held: now.Held, Stalled: now.Stalled,
		DiskBytes: files.FileBytes, ObsoleteBytes: files.ObsoleteBytes, Files: files.Files, OldKeyFiles: files.OldKeyFiles,
		ChangedBytes: files.BatchBytes, WrittenBytes: files.FlushedBytes + files.CompactedBytes, WaitMicroseconds: files.WriteWait.Microseconds(),
	}

	if err := s.rows.Fault(); err != nil {
		a.Problem, a.Damaged = err.Error(), errors.Is(err, host.ErrCorrupt)
	}
	if s.readFault != nil && !a.Damaged {
		if err := s.readFault(); err != nil {
			a.Problem, a.Damaged = err.Error(), true
		}
	}
	return a
}

// storeRow is a metric of the stores.
type storeRow struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(s *answer.Store) float64
}

func (c *nodeCollector) addStore() {
	type store = *answer.Store
	const counter, gauge = prometheus.CounterValue, prometheus.GaugeValue
	add := func(kind prometheus.ValueType, name, help string, value func(store) float64) {
		c.storeRows = append(c.storeRows, storeRow{prometheus.NewDesc(name, help, nil, nil), kind, value})
	}

	c.gauge("holdfast_data_format", "Format of the data. From 3 on, state need not fit into memory.", func(s *node.Stats) float64 { return float64(s.Format) })
	c.gauge("holdfast_erasure_pending_seconds", "Age of the oldest erasure whose data may still be in a file; 0 if there is none.",
		func(s *node.Stats) float64 { return s.PendingErasure.Seconds() })
	add(counter, "holdfast_connections_refused_total", "Connections that were closed at once, because the process had too many open files.",
		func(store) float64 { return float64(openfiles.Refused()) })

	add(gauge, "holdfast_store_memory_bytes", "Memory for rows and for the cache of their files.", func(s store) float64 { return float64(s.MemoryBytes) })
	add(gauge, "holdfast_store_memory_limit_bytes", "The value of --memory, or its default.", func(s store) float64 { return float64(s.MemoryLimitBytes) })
	add(gauge, "holdfast_store_instances_in_memory", "Entities and workflows in memory.", func(s store) float64 { return float64(s.InMemory) })
	add(counter, "holdfast_store_hits_total", "Requests and messages that needed no load.", func(s store) float64 { return float64(s.Hits) })
	add(counter, "holdfast_store_loads_total", "Reads of rows that were not in memory.", func(s store) float64 { return float64(s.Loads) })
	add(counter, "holdfast_store_load_failures_total", "Loads that failed.", func(s store) float64 { return float64(s.FailedLoads) })
	add(counter, "holdfast_store_blocking_reads_total", "Reads of rows for which whole partitions have waited.", func(s store) float64 { return float64(s.BlockingReads) })
	add(counter, "holdfast_store_evictions_total", "Entities and workflows that have left memory.", func(s store) float64 { return float64(s.Evictions) })
	add(gauge, "holdfast_store_held_commands", "Requests and messages that wait for a load.", func(s store) float64 { return float64(s.Held) })
	add(gauge, "holdfast_store_stalled_commands", "Requests and messages that wait until changed rows are written.", func(s store) float64 { return float64(s.Stalled) })

	add(gauge, "holdfast_store_disk_bytes", "Bytes of the files of rows.", func(s store) float64 { return float64(s.DiskBytes) })
	add(gauge, "holdfast_store_obsolete_bytes", "Bytes of the files of rows that the next publications delete.", func(s store) float64 { return float64(s.ObsoleteBytes) })
	add(gauge, "holdfast_store_files", "Files of rows.", func(s store) float64 { return float64(s.Files) })
	add(gauge, "holdfast_store_old_key_files", "Files of rows that are not encrypted with the last key yet.", func(s store) float64 { return float64(s.OldKeyFiles) })
	add(counter, "holdfast_store_changed_bytes_total", "Bytes of changed rows.", func(s store) float64 { return float64(s.ChangedBytes) })
	add(counter, "holdfast_store_written_bytes_total", "Bytes written to files of rows, also by compactions.", func(s store) float64 { return float64(s.WrittenBytes) })
	add(counter, "holdfast_store_write_wait_seconds_total", "Time for which changed rows have waited because their store was behind.",
		func(s store) float64 { return float64(s.WaitMicroseconds) / 1e6 })
	add(gauge, "holdfast_store_damaged", "1 if a read has found a state file damaged or unreadable, otherwise 0. The log names the file.", func(s store) float64 {
		if s.Damaged {
			return 1
		}
		return 0
	})
}
