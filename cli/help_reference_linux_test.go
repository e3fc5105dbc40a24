package cli

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

// TestReference_IsCurrent generates the reference from the commands. Only Linux has all of them.
func TestReference_IsCurrent(t *testing.T) {
	t.Parallel()
	const page = "../" + commandReference
	root := (&app{output: &output{}}).root([]*cobra.Command{devcluster.Command()})
	generated.Block(t, page, "global flags", flagTable(root.PersistentFlags()))
	generated.Block(t, page, "exit statuses", exitStatusTable(t))
	generated.Block(t, page, "commands", commandSections(root))
}

// exitStatusTable lists the constants in exit.go with their comments.
func exitStatusTable(t *testing.T) string {
	file, err := parser.ParseFile(token.NewFileSet(), "exit/exit.go", nil, parser.ParseComments)
	require.NoError(t, err)
	rows := [][]string{{"0", "Success. If the command waited for a deploy or for runs, they succeeded."}}
	for node := range ast.Preorder(file) {
		if c, ok := node.(*ast.ValueSpec); ok {
			require.NotNil(t, c.Comment, "%s needs a comment for the reference", c.Names[0])
			rows = append(rows, []string{c.Values[0].(*ast.BasicLit).Value, c.Comment.Text()})
		}
	}
	return generated.Table([]string{"Status", "Meaning"}, rows)
}

// commandSections returns an index of the top-level commands, and then a section for every command.
func commandSections(root *cobra.Command) string {
	var index [][]string
	var sections strings.Builder
	for _, c := range root.Commands() {
		if !c.Hidden {
			index = append(index, []string{fmt.Sprintf("[`%s`](#perigee-%[1]s)", c.Name()), helpToMarkdown(c.Short)})
			writeCommand(&sections, c, "##")
		}
	}
	return generated.Table([]string{"Command", "Purpose"}, index) + sections.String()
}

func writeCommand(b *strings.Builder, c *cobra.Command, heading string) {
	description, guide, _ := strings.Cut(c.Long, "\n\nManual: ")
	fmt.Fprintf(b, "\n%s %s\n\n", heading, c.CommandPath())
	if c.Runnable() && !isOnlyNoun(c) {
		fmt.Fprintf(b, "`%s`\n\n", strings.TrimSuffix(c.UseLine(), " [flags]"))
	}
	fmt.Fprintln(b, helpToMarkdown(description))
	if len(c.Aliases) > 0 && !isOnlyNoun(c) {
		fmt.Fprintf(b, "\nAliases: `%s`.\n", strings.Join(c.Aliases, "`, `"))
	}
	if !strings.HasPrefix(guide, commandReference) && guide != manualPage(c.Parent()) {
		fmt.Fprintf(b, "\nSee %s.\n", helpToMarkdown(guide))
	}
	if c.Example != "" {
		fmt.Fprintf(b, "\n```sh\n%s\n```\n", exampleIndent.ReplaceAllString(strings.Trim(c.Example, "\n"), ""))
	}
	own, settings := splitFlags(c)
	if own.HasAvailableFlags() {
		fmt.Fprint(b, "\n", flagTable(own))
	}
	if len(settings) > 0 {
		fmt.Fprintf(b, "\nThese [settings](configuration.md) are also flags: `%s`.\n", strings.Join(settings, "`, `"))
	}
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			writeCommand(b, sub, "###")
		}
	}
}

// splitFlags separates a command's own flags from the scheduler's settings, which have their own reference. It returns
// those as patterns, such as --journal-*.
func splitFlags(c *cobra.Command) (own *pflag.FlagSet, settings []string) {
	own, server := new(pflag.FlagSet), new(pflag.FlagSet)
	config.AddServerFlags(server)
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		switch setting := server.Lookup(f.Name); {
		case setting == nil || setting.Usage != f.Usage:
			own.AddFlag(f)
		case f.Hidden:
		case strings.Contains(f.Name, "-"):
			settings = append(settings, "--"+f.Name[:strings.Index(f.Name, "-")]+"-*")
		default:
			settings = append(settings, "--"+f.Name)
		}
	})
	return own, slices.Compact(settings)
}

func flagTable(flags *pflag.FlagSet) string {
	var rows [][]string
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		usage = helpToMarkdown(usage)
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
			usage += " (default `" + listBrackets.ReplaceAllString(f.DefValue, "$1") + "`)"
		}
		rows = append(rows, []string{"`" + name + "`", usage})
	})
	return generated.Table([]string{"Flag", "Meaning"}, rows)
}

var (
	listBrackets  = regexp.MustCompile(`^\[(.*)\]$`)
	exampleIndent = regexp.MustCompile(`(?m)^  `)
	indentedLines = regexp.MustCompile(`(?m)(?:^ .*\n?)+`)
	helpMarkup    = regexp.MustCompile("`[^`]*`|\\B--[a-z][a-z-]*|\\bdocs/[\\w/-]+\\.md(?:#[\\w-]+)?|[*<]")
)

// helpToMarkdown converts the plain text of help. Indented lines become code blocks, flags code spans, and pages of the
// manual links.
func helpToMarkdown(text string) string {
	if at := indentedLines.FindStringIndex(text); at != nil {
		return strings.TrimSpace(fmt.Sprintf("%s\n\n```\n%s\n```\n\n%s", helpToMarkdown(text[:at[0]]),
			exampleIndent.ReplaceAllString(strings.TrimRight(text[at[0]:at[1]], "\n"), ""), helpToMarkdown(text[at[1]:])))
	}
	return helpMarkup.ReplaceAllStringFunc(strings.TrimSpace(text), func(s string) string {
		switch s[0] {
		case '`':
			return s
		case '-':
			return "`" + s + "`"
		case '*', '<':
			return `\` + s
		}
		page := strings.TrimPrefix(s, "docs/")
		name, _, _ := strings.Cut(page, "#")
		return fmt.Sprintf("[%s](../%s)", name, page)
	})
}
