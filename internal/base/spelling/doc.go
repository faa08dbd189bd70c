// Package spelling parses the values that people type into flags, parameters and forms: times,
// durations, sizes, rates and words. It also finds the name that is nearest to a misspelt one.
//
// Invariants:
//
//  1. A text that time.ParseDuration accepts keeps its value, and so does a time in RFC 3339.
//  2. Letter case never changes a value. The duration 1M is an error, because it may mean a month.
//  3. A value that is too large is an error. It never wraps around.
//  4. A result depends only on the arguments. A time without a zone is in UTC on every machine.
//  5. An error begins with "want" and has examples. The caller adds the flag or parameter, and the text.
package spelling
