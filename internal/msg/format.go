package msg

import "strconv"

// This file numbers the formats of stored data, and the rules for runs that come with them.

// FormatQueues is the format that has tickets, time zones, plans, stored schedules, sources and sinks.
const FormatQueues = 2

// FormatRows is the format that keeps state as rows in files, in place of checkpoints.
const FormatRows = 3

// FormatAnnounced is the number that release 0.4.0 announces in place of its newest format, so that others can tell it from
// release 0.3.0. No data has this number (docs/design/compatibility.md#the-gate).
const FormatAnnounced = 4

// FormatBucket is the format of a cluster's tables when its files are in a bucket, and its data has FormatRows. The
// tables of later formats have the number of their data, with or without a bucket.
const FormatBucket = 5

// FormatFacts is the format that has the seeds of runs, the nonces of tasks, and other facts that older releases would
// guess. It includes FormatRows (docs/design/compatibility.md#the-gate).
const FormatFacts = 6

// FormatRules is the format whose journals name the rules that they follow. It includes FormatFacts
// (docs/design/compatibility.md#the-gate).
const FormatRules = 7

// FormatDefaults is the format whose journals may have RulesDefaults. It includes FormatRules.
const FormatDefaults = 8

// FormatServedMin is the oldest format in which this version serves. It is the newest one of the last release. Older data is converted
// to this format before it is served: see recovery.Enter.
const FormatServedMin = FormatDefaults

// FormatNewest is the newest format that this version reads. Its nodes announce it.
const FormatNewest = FormatDefaults

// FormatName returns the words for a format in an error.
func FormatName(format int) string { return "format " + strconv.Itoa(format) }

// Rules is the number of the rules for runs that a turn follows. Each entry of a journal records it, so a replay takes
// the same way, and an open run gets newer rules with its next turn. The numbers are stored.
type Rules uint32

const (
	// RulesMarked are the rules up to release 0.5.0, which record each difference from earlier ones with a JournalMark.
	RulesMarked Rules = iota

	// RulesUnified have one way to stop work, and durable local steps. They need FormatRules.
	RulesUnified

	// RulesDefaults are those of release 0.10.0. They need FormatDefaults.
	RulesDefaults
)

// RulesServedMin are the rules of data that has FormatServedMin. Older data is converted to that format before it is
// served, so no new turn follows older rules.
const RulesServedMin = RulesDefaults

// RulesNewest are the rules of data that has FormatNewest.
const RulesNewest = RulesDefaults

// Unified reports whether the rules include RulesUnified.
func (r Rules) Unified() bool { return r >= RulesUnified }

// Defaults reports whether the rules include RulesDefaults.
func (r Rules) Defaults() bool { return r >= RulesDefaults }
