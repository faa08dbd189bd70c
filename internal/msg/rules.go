package msg

// Rules is the number of the rules for runs that a turn follows. Each entry of a journal records it, so a replay takes
// the same way, and an open run gets newer rules with its next turn. The numbers are stored.
type Rules uint32

const (
	// RulesMarked are the rules up to release 0.5.0, which record each difference from earlier ones with a JournalMark.
	RulesMarked Rules = iota

	// RulesUnified have one way to stop work, and durable local steps. They need ReaderRules.
	RulesUnified

	// RulesDefaults are those of release 0.10.0. They need ReaderDefaults.
	RulesDefaults
)

// RulesDoor are the rules of data that has ReaderDoor. No new turn follows older ones.
const RulesDoor = RulesDefaults

// RulesNewest are the rules of data that has ReaderNewest.
const RulesNewest = RulesDefaults

// Unified reports whether the rules include RulesUnified.
func (r Rules) Unified() bool { return r >= RulesUnified }

// Defaults reports whether the rules include RulesDefaults.
func (r Rules) Defaults() bool { return r >= RulesDefaults }
