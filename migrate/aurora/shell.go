package aurora

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// template matches a template that Aurora expands when a task starts: {{thermos.ports[http]}}.
var template = lazyregexp.New(`\{\{\s*([^{}]+?)\s*\}\}`)

// placeholder matches the stand-in for a template while the command line is parsed as shell syntax.
var placeholder = lazyregexp.New(`\$\{__([0-9]+)__\}`)

// translateCommand translates an Aurora command line for Perigee's shell, which is /bin/sh and not bash.
func (t *translator) translateCommand(text string) string {
	var values []string // replacement of each template
	text = template().ReplaceAllStringFunc(text, func(found string) string {
		value, known := t.templateValue(template().FindStringSubmatch(found)[1])
		if !known {
			return found
		}
		values = append(values, value)
		return fmt.Sprintf("${__%d__}", len(values)-1)
	})
	script, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(text), "")
	if err != nil {
		t.AddNote(migrate.Decide, "cmdline", "bash cannot read it: %v", err)
		return replacePlaceholders(trimScript(text), values)
	}
	s := scriptAnalysis{text: text, bash: !isPOSIX(text)}
	syntax.Walk(script, s.visit)
	if s.unexpanded {
		t.AddNote(migrate.Decide, "cmdline", "has {{…}} in $'…' or a quoted here-document, where the shell does not "+
			"fill in variables: remove the quotes, or write $PORT_… elsewhere")
	}
	text = replacePlaceholders(s.unquotePlaceholders(), values)
	if !s.multiline {
		text = dedent(text)
	}
	if text = trimScript(text); s.bash {
		t.AddNote(migrate.Changed, "cmdline", "runs with `bash -c`, because /bin/sh may not understand it")
		return "bash -c " + shellQuote(text)
	}
	return text
}

// templateValue returns the shell text that replaces a template, and whether there is one.
func (t *translator) templateValue(expr string) (string, bool) {
	if port, ok := strings.CutPrefix(expr, "thermos.ports["); ok {
		return t.portExpr(strings.TrimSuffix(port, "]")), true
	}
	switch expr {
	case "mesos.instance":
		return t.instanceExpr(), true
	case "mesos.hostname":
		return "$PERIGEE_HOST", true
	case "thermos.task_id":
		return "$PERIGEE_TASK", true
	case "thermos.user", "mesos.role":
		return t.Key.Role, true
	}
	t.AddNote(migrate.Decide, "{{"+expr+"}}", "has no value: write one into the job file")
	return "", false
}

// replacePlaceholders replaces placeholders by their values.
func replacePlaceholders(text string, values []string) string {
	var b strings.Builder
	last := 0
	for _, at := range placeholder().FindAllStringSubmatchIndex(text, -1) {
		n, _ := strconv.Atoi(text[at[2]:at[3]]) // digits
		value := values[n]
		if variable, ok := strings.CutPrefix(value, "$"); ok && at[1] < len(text) && isNameChar(text[at[1]]) {
			value = "${" + variable + "}"
		}
		b.WriteString(text[last:at[0]] + value)
		last = at[1]
	}
	return b.String() + text[last:]
}

func isNameChar(c byte) bool {
	return c == '_' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}

// scriptAnalysis collects the properties of a shell script that affect its translation.
type scriptAnalysis struct {
	text       string
	bash       bool     // the script needs bash
	multiline  bool     // quotes or here-documents span lines, so leading spaces matter
	unexpanded bool     // a placeholder is in $'…' or a quoted here-document
	quotes     [][2]int // offsets of single-quoted strings with placeholders
}

var (
	// bashCommands lists the builtins of bash that /bin/sh lacks, or that take other options there.
	bashCommands = strings.Fields("alias bg bind builtin caller compgen complete coproc dirs disown enable fg hash " +
		"help history jobs mapfile popd pushd read readarray shopt source suspend trap type ulimit")
	bashVariable = lazyregexp.New(`^(BASH\w*|S?RANDOM|SECONDS|EPOCH\w+|HOSTNAME|E?UID|GROUPS|(OS|HOST|MACH)TYPE|` +
		`PIPESTATUS|FUNCNAME|LINENO|SHLVL|SHELLOPTS|REPLY|_)$`)
	// bashArguments matches the arguments that other builtins of /bin/sh understand differently.
	bashArguments = map[string]*regexp.Regexp{
		"set":    regexp.MustCompile(`pipefail|trace\b|\s-\w*[BEHPT]`),
		"echo":   regexp.MustCompile(`\\[0-7a-z\\]|\s-n?[eE]n?\s`),
		"printf": regexp.MustCompile(`%[q(]|\\[xuUe]|\s-v\s`),
		"[":      regexp.MustCompile(`\s(==|-v)\s`),
		"test":   regexp.MustCompile(`\s(==|-v)\s`),
		"exec":   regexp.MustCompile(`^exec\s+-`),
		"wait":   regexp.MustCompile(`\s-`),
		"kill":   regexp.MustCompile(`SIG|%`),
		".":      regexp.MustCompile(``), // the file may need bash
		"eval":   regexp.MustCompile(``),
	}
)

// needsBash reports whether /bin/sh may lack a command, or understand its arguments differently.
func (s *scriptAnalysis) needsBash(words []*syntax.Word) bool {
	if len(words) == 0 {
		return false
	}
	command, text := words[0].Lit(), s.text[words[0].Pos().Offset():words[len(words)-1].End().Offset()]
	differs := bashArguments[command]
	return slices.Contains(bashCommands, command) || differs != nil && differs.MatchString(text)
}

func (s *scriptAnalysis) visit(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.SglQuoted:
		begin, end := int(n.Pos().Offset()), int(n.End().Offset())
		s.multiline = s.multiline || strings.Contains(s.text[begin:end], "\n")
		s.bash = s.bash || n.Dollar
		s.unexpanded = s.unexpanded || n.Dollar && placeholder().MatchString(n.Value)
		if placeholder().MatchString(n.Value) && !n.Dollar {
			s.quotes = append(s.quotes, [2]int{begin, end})
		}
	case *syntax.DblQuoted:
		s.multiline = s.multiline || strings.Contains(s.text[n.Pos().Offset():n.End().Offset()], "\n")
	case *syntax.Redirect:
		s.bash = s.bash || slices.Contains([]syntax.RedirOperator{syntax.RdrAll, syntax.AppAll, syntax.WordHdoc}, n.Op)
		if n.Hdoc != nil {
			s.multiline = true
			plain := n.Word.Lit() != "" && !strings.Contains(n.Word.Lit(), `\`)
			s.unexpanded = s.unexpanded ||
				!plain && placeholder().MatchString(s.text[n.Hdoc.Pos().Offset():n.Hdoc.End().Offset()])
		}
	case *syntax.CallExpr:
		s.bash = s.bash || s.needsBash(n.Args) || slices.ContainsFunc(n.Args, hasBraceExpansion)
	case *syntax.WordIter:
		s.bash = s.bash || slices.ContainsFunc(n.Items, hasBraceExpansion)
	case *syntax.ParamExp:
		s.bash = s.bash || n.Param != nil && bashVariable().MatchString(n.Param.Value)
	case *syntax.DeclClause:
		s.bash = s.bash || n.Variant.Value != "export" && n.Variant.Value != "readonly" && n.Variant.Value != "local"
	case *syntax.Word: // in /bin/sh, [^a] matches a
		for _, part := range n.Parts {
			if lit, ok := part.(*syntax.Lit); ok && strings.Contains(lit.Value, "^") {
				s.bash = true
			}
		}
	case *syntax.Assign:
		s.bash = s.bash || n.Append
	case *syntax.UnaryArithm:
		s.bash = s.bash || n.Op == syntax.Inc || n.Op == syntax.Dec
	case *syntax.BinaryArithm:
		s.bash = s.bash || n.Op == syntax.Pow || n.Op == syntax.Comma
	case *syntax.CmdSubst: // $(<file)
		s.bash = s.bash || len(n.Stmts) == 1 && n.Stmts[0].Cmd == nil
	case *syntax.TestClause, *syntax.LetClause, *syntax.ArithmCmd, *syntax.ProcSubst, *syntax.TimeClause:
		s.bash = true
	}
	return true
}

// isPOSIX reports whether a script parses as POSIX shell.
func isPOSIX(text string) bool {
	_, err := syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).Parse(strings.NewReader(text), "")
	return err == nil
}

// hasBraceExpansion reports whether bash expands a word to several: {1..3}.
func hasBraceExpansion(w *syntax.Word) bool {
	split := &syntax.Word{Parts: slices.Clone(w.Parts)}
	syntax.SplitBraces(split)
	return slices.ContainsFunc(split.Parts, func(p syntax.WordPart) bool {
		b, ok := p.(*syntax.BraceExp)
		return ok && len(b.Elems) > 1
	})
}

// unquotePlaceholders returns the script with its placeholders moved out of single quotes, so that the shell expands
// them.
func (s *scriptAnalysis) unquotePlaceholders() string {
	text := s.text
	// From the end, so that earlier offsets stay valid.
	slices.SortFunc(s.quotes, func(a, b [2]int) int { return b[0] - a[0] })
	for _, at := range s.quotes {
		inside := text[at[0]+1 : at[1]-1]
		var b strings.Builder
		last := 0
		for _, p := range placeholder().FindAllStringIndex(inside, -1) {
			if p[0] > last {
				b.WriteString("'" + inside[last:p[0]] + "'")
			}
			b.WriteString(`"` + inside[p[0]:p[1]] + `"`)
			last = p[1]
		}
		if last < len(inside) {
			b.WriteString("'" + inside[last:] + "'")
		}
		text = text[:at[0]] + b.String() + text[at[1]:]
	}
	return text
}

// dedent removes the common indentation of all lines, and their trailing spaces.
func dedent(text string) string {
	lines := strings.Split(text, "\n")
	indent := -1
	for i, line := range lines {
		if !strings.HasSuffix(strings.TrimRight(line, " \t"), `\`) {
			lines[i] = strings.TrimRight(line, " \t")
		}
		if lines[i] != "" {
			if n := len(line) - len(strings.TrimLeft(line, " \t")); indent < 0 || n < indent {
				indent = n
			}
		}
	}
	for i, line := range lines {
		lines[i] = line[min(max(indent, 0), len(line)):]
	}
	return strings.Join(lines, "\n")
}

// trimScript removes white space before and after a script, unless that would leave a trailing backslash.
func trimScript(text string) string {
	text = strings.TrimLeft(text, " \t\n")
	if short := strings.TrimRight(text, " \t\n"); !strings.HasSuffix(short, `\`) {
		return short
	}
	return text
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
