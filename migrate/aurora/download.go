package aurora

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/perigee-sched/perigee/api"
)

// parseDownload returns the artifact that a command line fetches, if it does nothing else: curl -fO URL && chmod +x
// FILE.
func parseDownload(line string) (a api.Artifact, ok bool) {
	commands, ok := plainCommands(line)
	if !ok || len(commands) == 0 || template().MatchString(line) || !parseFetchCommand(commands[0], &a) {
		return a, false
	}
	name := a.FileName()
	unpack := false
	for _, c := range commands[1:] {
		switch {
		case len(c) != 3 || strings.TrimPrefix(c[2], "./") != name:
			return a, false
		case c[0] == "chmod" && slices.Contains([]string{"+x", "a+x", "u+x", "755", "0755"}, c[1]):
		case c[0] == "tar" && a.Archive() &&
			slices.Contains([]string{"xf", "xzf", "xvf", "xvzf", "zxf", "zxvf"}, strings.TrimPrefix(c[1], "-")):
			unpack = true
		default:
			return a, false
		}
	}
	if a.Archive() && !unpack {
		a.Unpack = new(false)
	}
	return a, true
}

// parseFetchCommand parses a curl or wget command into a. It reports whether the command saves one URL to a file, and
// has no options that affect the content.
func parseFetchCommand(c []string, a *api.Artifact) bool {
	var flags, outputFlag string // letters of flags, and the option that names the file
	switch c[0] {
	case "curl":
		flags, outputFlag = "fsSLO", "-o"
	case "wget":
		flags, outputFlag = "qnv", "-O"
	default:
		return false
	}
	silent := []string{"--fail", "--silent", "--show-error", "--location", "--remote-name", "--quiet", "--no-verbose"}
	saved := c[0] == "wget"
	for i := 1; i < len(c); i++ {
		switch word := c[i]; {
		case strings.HasPrefix(word, "http://"), strings.HasPrefix(word, "https://"):
			if a.URI != "" {
				return false
			}
			a.URI = word
		case word == outputFlag && i+1 < len(c):
			i++
			a.Name, saved = strings.TrimPrefix(c[i], "./"), true
		case slices.Contains(silent, word),
			strings.HasPrefix(word, "-") && len(word) > 1 && strings.Trim(word[1:], flags) == "":
			saved = saved || word == "--remote-name" || strings.Contains(word, "O") && word[1] != '-'
		default:
			return false
		}
	}
	return a.URI != "" && saved && !strings.Contains(a.Name, "/")
}

// plainCommands returns the words of each command in a simple sequence. ok is false if the line has any other shell
// syntax, such as variables.
func plainCommands(line string) (commands [][]string, ok bool) {
	script, err := syntax.NewParser().Parse(strings.NewReader(line), "")
	if err != nil {
		return nil, false
	}
	ok = true
	var add func(s *syntax.Stmt)
	add = func(s *syntax.Stmt) {
		ok = ok && !s.Negated && !s.Background && len(s.Redirs) == 0
		switch c := s.Cmd.(type) {
		case *syntax.BinaryCmd:
			ok = ok && c.Op == syntax.AndStmt
			add(c.X)
			add(c.Y)
		case *syntax.CallExpr:
			ok = ok && len(c.Assigns) == 0 && len(c.Args) > 0
			var words []string
			for _, w := range c.Args {
				text, literal := literalText(w)
				ok = ok && literal
				words = append(words, text)
			}
			commands = append(commands, words)
		default:
			ok = false
		}
	}
	for _, s := range script.Stmts {
		add(s)
	}
	return commands, ok
}

// literalText returns the text of a word without variables or patterns.
func literalText(w *syntax.Word) (string, bool) {
	if len(w.Parts) != 1 {
		return "", false
	}
	switch p := w.Parts[0].(type) {
	case *syntax.Lit:
		return p.Value, !strings.ContainsAny(p.Value, `*?[]{}~\`)
	case *syntax.SglQuoted:
		return p.Value, !p.Dollar
	case *syntax.DblQuoted:
		if len(p.Parts) == 1 {
			if l, ok := p.Parts[0].(*syntax.Lit); ok {
				return l.Value, !strings.Contains(l.Value, `\`)
			}
		}
	}
	return "", false
}
