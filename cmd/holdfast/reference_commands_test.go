package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/server"
)

// commandPage has the parts of commands.md. Its template calls the exported methods.
type commandPage struct {
	t      *testing.T
	Root   *cobra.Command
	shared []sharedFlags // that the page has shown so far
	tables []sharedFlags // of the commands so far
}

// flagRow is a flag as its help shows it.
type flagRow struct{ name, argument, initial, meaning string }

// sharedFlags are flags that the page shows once, below a heading.
type sharedFlags struct {
	heading string
	rows    []flagRow
}

func noEnvironment(string) string { return "" }

func newCommandPage(t *testing.T) *commandPage {
	p := &commandPage{t: t}
	probe := &cobra.Command{Use: "probe", Hidden: true, Run: func(cmd *cobra.Command, _ []string) { p.Root = cmd.Root() }}
	process := cli.Process{Arguments: []string{"probe"}, Getenv: noEnvironment, Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: t.Output()}
	if code := cli.Run(t.Context(), process, append(extraCommands(), probe)...); code != 0 {
		t.Fatalf("got exit code %d, want 0", code)
	}
	return p
}

var (
	// flagHelp matches a flag in the help of package pflag, and in that of package flag.
	flagHelp    = regexp.MustCompile(`(?m)^ +(?:-\w, )?--?([\w-]+)(?: (\S+))?(?:  +|\n? *\t)(.*)$`)
	flagDefault = regexp.MustCompile(` \(default:? "?([^()]*?)"?\)$`)
	// continuedLine matches the break in a wrapped text of package flaghelp.
	continuedLine = regexp.MustCompile(`\n {20,}`)
	// listedCommand matches a command with its purpose in the help of KAR or of a lab.
	listedCommand = regexp.MustCompile(`(?m)^  (\w+) +(.*)$`)
)

func parseFlags(help string) (rows []flagRow) {
	for _, found := range flagHelp.FindAllStringSubmatch(help, -1) {
		row := flagRow{name: found[1], argument: found[2], meaning: strings.TrimPrefix(found[3], "duration: ")}
		row.meaning = strings.TrimSuffix(row.meaning, " (default 0s)")
		if initial := flagDefault.FindStringSubmatch(row.meaning); initial != nil && strings.Count(row.meaning, "(default") == 1 {
			row.initial, row.meaning = initial[1], strings.TrimSuffix(row.meaning, initial[0])
		}
		if row.name != "help" {
			rows = append(rows, row)
		}
	}
	return rows
}

func registered(register func(*flag.FlagSet)) string {
	var help strings.Builder
	set := new(flag.FlagSet)
	set.SetOutput(&help)
	register(set)
	set.PrintDefaults()
	return help.String()
}

// flags returns the table of the flags in a help. It has links in place of shared flags.
// With the heading of a command, it also links to the tables of earlier commands.
func (p *commandPage) flags(heading, dashes, help string) string {
	var table, notes strings.Builder
	rows := parseFlags(help)
	for _, s := range slices.Backward(p.shared) {
		rest := slices.DeleteFunc(slices.Clone(rows), func(row flagRow) bool {
			return slices.ContainsFunc(s.rows, func(other flagRow) bool { return other.name == row.name && other.meaning == row.meaning })
		})
		if len(rows)-len(rest) == len(s.rows) {
			rows = rest
			fmt.Fprintf(&notes, "\nIt also takes the [%s](#%s).\n", "f"+s.heading[1:], anchor(s.heading))
		}
	}

	if heading != "" {
		rows = p.linkRepeats(&notes, dashes, rows)
		p.tables = append(p.tables, sharedFlags{heading, rows})
	}

	var ignored []string
	for _, row := range rows {
		if row.meaning == "ignored" {
			ignored = append(ignored, dashes+row.name)
			continue
		}
		if table.Len() == 0 {
			table.WriteString("\n| Flag | Default | Meaning |\n|---|---|---|\n")
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s |\n", strings.TrimSpace(dashes+row.name+" "+row.argument), cell(row.initial), cell(row.meaning))
	}
	if len(ignored) > 0 {
		fmt.Fprintf(&table, "\nAccepted and ignored: %s.\n", quoted(ignored))
	}
	return table.String() + notes.String()
}

// linkRepeats writes links for the flags that earlier tables have with the same default and
// meaning, and returns the other flags.
func (p *commandPage) linkRepeats(notes *strings.Builder, dashes string, rows []flagRow) []flagRow {
	for _, earlier := range p.tables {
		var repeated []string
		var rest []flagRow
		for _, row := range rows {
			if row.meaning != "ignored" && slices.Contains(earlier.rows, row) {
				repeated = append(repeated, dashes+row.name)
			} else {
				rest = append(rest, row)
			}
		}

		// A single row is easier to read in place than behind a link.
		if len(repeated) > 1 {
			fmt.Fprintf(notes, "\nFlags as for [%s](#%s): %s.\n", earlier.heading, anchor(earlier.heading), quoted(repeated))
			rows = rest
		}
	}
	return rows
}

// Shared returns a section with flags that later commands link to.
func (p *commandPage) Shared(heading, set string) string {
	dashes, help := "--", ""
	switch set {
	case "client":
		help = p.Root.PersistentFlags().FlagUsages()
	case "access":
		help = registered(new(access.Config).Register)
	case "serve":
		help = registered(new(server.CommandLine).Register)
	case "kar":
		dashes, help = "-", p.karHelp("version", "-help")
	}
	text := "### " + heading + "\n" + p.flags("", dashes, help)
	p.shared = append(p.shared, sharedFlags{heading, parseFlags(help)})
	return text
}

// section returns the heading of a command, its usage if it has arguments, and its purpose.
func section(name, usage, purpose string) string {
	text := "\n### " + name + "\n\n"
	if usage = strings.TrimSpace(strings.NewReplacer(" [flags]", "", " [OPTIONS]", "").Replace(usage)); usage != name {
		text += "`" + usage + "`\n\n"
	}
	return text + strings.ToUpper(purpose[:1]) + strings.TrimSuffix(purpose[1:], ".") + ".\n"
}

// Group returns the sections of the commands in a group of the help.
func (p *commandPage) Group(id string) (text string) {
	for _, cmd := range p.Root.Commands() {
		if cmd.GroupID == id && cmd.IsAvailableCommand() && !slices.Contains([]string{"completion", "kar", "replica"}, cmd.Name()) {
			text += p.command(cmd)
		}
	}
	return text
}

// indented matches lines of a help that are laid out with spaces.
var indented = regexp.MustCompile(`(?m)(?:^  .*\n)+`)

func (p *commandPage) command(cmd *cobra.Command) string {
	text := section(cmd.CommandPath(), cmd.UseLine(), cmp.Or(cmd.Long, cmd.Short))
	text = indented.ReplaceAllString(text, "\n```text\n$0```\n") + p.flags(cmd.CommandPath(), "--", cmd.LocalFlags().FlagUsages())
	for _, below := range cmd.Commands() {
		text += p.command(below)
	}
	return text
}

// App returns the flags of work, import or check in an application's program.
func (p *commandPage) App(command string) string {
	if command == "work" {
		return p.flags("", "--", registered(new(server.WorkConfig).Register))
	}
	if command == "import" {
		return p.flags("", "--", registered(new(server.Transfer).Register))
	}
	var help strings.Builder
	server.CheckWorkflows(p.t.Context(), holdfast.NewApp("app"), []string{"--help"}, &help, &help)
	return p.flags("", "--", continuedLine.ReplaceAllString(help.String(), " "))
}

func (p *commandPage) karHelp(arguments ...string) string {
	var help strings.Builder
	karcli.Run(p.t.Context(), karcli.Process{Arguments: arguments, Getenv: noEnvironment, Stdout: &help, Stderr: &help})
	return help.String()
}

// KAR returns the sections of the commands of holdfast kar.
func (p *commandPage) KAR() (text string) {
	for _, c := range listedCommand.FindAllStringSubmatch(p.karHelp(), -1) {
		help := p.karHelp(c[1], "-help")
		usage, _, _ := strings.Cut(strings.TrimPrefix(help, "Usage: "), "\n")
		name := "holdfast kar " + c[1]
		text += section(name, usage, c[2]) + p.flags(name, "-", help)
	}
	return text
}

// Lab returns the sections of the commands that each mechanism of holdfast replica has.
func (p *commandPage) Lab() (text string) {
	help := func(arguments ...string) string {
		code, stdout, stderr := runLine(p.t, append([]string{"replica", "paxos"}, arguments...)...)
		if code != 0 {
			p.t.Errorf("holdfast replica paxos %v: %s", arguments, stderr)
		}
		return stdout
	}
	for _, c := range listedCommand.FindAllStringSubmatch(help(), -1) {
		name := "holdfast replica NAME " + c[1]
		text += section(name, name, c[2]) + p.flags(name, "--", help(c[1], "--help"))
	}
	return text
}
