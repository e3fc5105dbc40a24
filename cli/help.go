package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// setHelp gives the root an overview, and every command a link to the manual.
func (a *app) setHelp(root *cobra.Command, verbs, nouns []section) {
	addManualPages(root)
	root.SetUsageTemplate(strings.NewReplacer(
		".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", a.width()),
		"{{if .Runnable}}", "{{if and .Runnable (or .Annotations.verb (not .Annotations.noun))}}",
		"{{if gt (len .Aliases) 0}}", "{{if and .Aliases (not .Annotations.noun)}}",
	).Replace(root.UsageTemplate()))
	root.SetHelpFunc(func(c *cobra.Command, _ []string) {
		if c == root {
			a.print(a.linkManual(rootHelp(verbs, nouns)))
			return
		}
		a.print(a.linkManual(strings.TrimSpace(c.Long) + "\n\n" + c.UsageString()))
	})
}

// rootHelp returns the text of `perigee --help`.
func rootHelp(verbs, nouns []section) string {
	nouns = slices.Clone(nouns)
	for _, s := range verbs {
		for _, c := range s.commands {
			if hasMark(c, nounMark) {
				nouns[0].commands = append(slices.Clip(nouns[0].commands), c)
			}
		}
	}
	return tagline + `

Everyday commands:
` + everydayLines(verbs) + `
perigee VERB, as in: perigee deploy hello.yaml, perigee logs web/devel/hello
` + sectionLines(verbs) + `
perigee NOUN list|show|create|remove, as in: perigee job list
` + sectionLines(nouns) + `
Every command takes --help, --context NAME, --api URL, and -o wide|json|yaml.
Shell completion: perigee completion --help
Manual: ` + commandReference + "\n"
}

// everydayCommands are the verbs that `perigee --help` describes, in its order.
var everydayCommands = []string{
	"init", "plan", "deploy", "rollback", "cancel", "status", "explain", "logs", "exec", "run", "scale", "restart",
	"bounce", "kill", "pause", "resume",
}

func everydayLines(verbs []section) string {
	descriptions := map[string]string{}
	for _, s := range verbs {
		for _, c := range s.commands {
			descriptions[c.Name()] = c.Short
		}
	}
	var b strings.Builder
	for _, name := range everydayCommands {
		fmt.Fprintf(&b, "  %-11s%s\n", name, descriptions[name])
	}
	return b.String()
}

func sectionLines(sections []section) string {
	var b strings.Builder
	for _, s := range sections {
		var names []string
		for _, c := range s.commands {
			if !c.Hidden {
				names = append(names, c.Name())
			}
		}
		fmt.Fprintf(&b, "  %-11s%s\n", s.title, strings.Join(names, ", "))
	}
	return b.String()
}
