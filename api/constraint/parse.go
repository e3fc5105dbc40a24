package constraint

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/internal/userregexp"
)

const (
	wantOperator  = "=, !=, =~, !~, in (…), not in (…), <, <=, > or >="
	wantAttribute = "the name of an attribute"
	wantStart     = wantAttribute + ", has or lacks"
)

// foreignOperators maps operators from other languages to the equivalent here, for error messages.
var foreignOperators = map[string]string{
	"is": "=", "eq": "=", "equals": "=", "ne": "!=", "<>": "!=", "gt": ">", "ge": ">=", "lt": "<", "le": "<=",
	"notin": "not in", "nin": "not in", "~": "=~", "matches": "=~", "like": "=~", "unlike": "!~",
	"contains": "in (…)", "has": "has", "lacks": "lacks", "exists": "has",
}

// Parse parses a constraint. An error gives the column, counted in characters from 1, what was expected
// there, and a suggestion if there is one. Later releases must accept everything that this one does,
// because deployed specs are parsed again. For text that has not been validated, use a Parser.
func Parse(text string) (Constraint, error) {
	return parse(parser{text: text, compile: userregexp.Compile})
}

// Parser parses the constraints of one request, and limits their regular expressions together. The zero value is ready
// to use.
type Parser struct{ budget userregexp.Budget }

// Parse is like the function Parse.
func (p *Parser) Parse(text string) (Constraint, error) {
	return parse(parser{text: text, compile: p.budget.Compile})
}

func parse(p parser) (Constraint, error) {
	p.next()
	c, err := p.parseConstraint()
	if err == nil && p.token != "" {
		err = p.errorf("nothing more")
	}
	if err != nil {
		return Constraint{}, err
	}
	for _, v := range c.values {
		if n, err := strconv.ParseFloat(v, 64); err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
			if canonical := strconv.FormatFloat(n, 'f', -1, 64); canonical != v {
				c.normalized = append(c.normalized, canonical)
			}
		}
	}
	return c, nil
}

// parser is a parser with one token of lookahead.
type parser struct {
	compile func(pattern string, maxSize int) (*userregexp.Regexp, error)
	text    string
	pos     int    // offset after the token
	begin   int    // offset of the token
	token   string // "" at the end
	value   string // value of a word or quoted text
	word    bool   // whether the token is a word or quoted text
	scanErr string // why the token is invalid
}

func (p *parser) errorf(wanted string) error {
	found := "the end"
	if p.token != "" {
		found = strconv.Quote(p.token)
	}
	column := utf8.RuneCountInString(p.text[:p.begin]) + 1
	if p.scanErr != "" {
		return fmt.Errorf("constraint %q, column %d: %s", p.text, column, p.scanErr)
	}
	return fmt.Errorf("constraint %q, column %d: expected %s, found %s", p.text, column, wanted, found)
}

// isWord reports whether r can be part of a name or unquoted value.
func isWord(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_.:/+@*%~", r)
}

// twoCharTokens are the tokens of two characters. The last one is not valid, but error messages should show it
// as a whole.
var twoCharTokens = []string{"!=", "==", "<=", ">=", "=~", "!~", "<>"}

// next reads the next token.
func (p *parser) next() {
	for p.pos < len(p.text) && strings.IndexByte(" \t\r\n", p.text[p.pos]) >= 0 {
		p.pos++
	}
	rest := p.text[p.pos:]
	p.begin, p.token, p.value, p.word, p.scanErr = p.pos, "", "", false, ""
	if rest == "" {
		return
	}
	n := strings.IndexFunc(rest, func(r rune) bool { return !isWord(r) })
	switch {
	case n < 0:
		n = len(rest)
		fallthrough
	case n > 0:
		p.value, p.word = rest[:n], true
	case rest[0] == '"':
		n = p.scanQuoted(rest)
	case len(rest) > 1 && slices.Contains(twoCharTokens, rest[:2]):
		n = 2
	default:
		_, n = utf8.DecodeRuneInString(rest)
	}
	p.token = rest[:n]
	p.pos += n
}

func (p *parser) scanQuoted(rest string) int {
	prefix, err := strconv.QuotedPrefix(rest)
	if err != nil {
		p.scanErr = "a text in quotes does not end or has an unknown escape"
		return len(rest)
	}
	p.value, err = strconv.Unquote(prefix)
	if err != nil {
		p.scanErr = "a text in quotes is malformed"
	}
	p.word = true
	return len(prefix)
}

func (p *parser) parseConstraint() (Constraint, error) {
	if p.token == "!" {
		return Constraint{}, p.errorf(wantStart + ` (did you mean "lacks"?)`)
	}
	first := *p
	name, err := p.parseAttribute(wantStart)
	if err != nil {
		return Constraint{}, err
	}
	switch {
	case first.token == "not" && p.token == "in": // the name is missing
		return Constraint{}, first.errorf(wantStart)
	case first.token == "not" && p.word:
		return Constraint{}, first.errorf(wantStart + ` (did you mean "lacks"?)`)
	case !p.word || first.token != "has" && first.token != "lacks":
		return p.parseComparison(name)
	}
	c := Constraint{op: lacks}
	if name == "has" {
		c.op = has
	}
	c.name, err = p.parseAttribute(wantAttribute)
	return c, err
}

// parseAttribute parses an attribute name. hostname becomes host.
func (p *parser) parseAttribute(wanted string) (string, error) {
	name := p.value
	if !p.word || name == "" || strings.ContainsFunc(name, func(r rune) bool { return !isWord(r) }) {
		return "", p.errorf(wanted)
	}
	p.next()
	if IsHost(name) {
		name = Host
	}
	return name, nil
}

// Host is the attribute that every agent has: its host name.
const Host = "host"

// IsHost reports whether an attribute is Host, which Mesos's own tools call hostname.
func IsHost(attribute string) bool { return attribute == Host || attribute == "hostname" }

func (p *parser) parseComparison(name string) (Constraint, error) {
	c := Constraint{name: name}
	switch p.token {
	case "=", "==":
		c.op = equal
	case "!=":
		c.op = notEqual
	case "<", "<=", ">", ">=":
		c.op = map[string]operator{"<": less, "<=": lessOrEqual, ">": greater, ">=": greaterOrEqual}[p.token]
	case "=~", "!~":
		return p.parsePattern(name)
	case "in":
		p.next()
		c.op = in
		err := p.parseList(&c)
		return c, err
	case "not":
		p.next()
		if p.token != "in" {
			return c, p.errorf("in")
		}
		p.next()
		c.op = notIn
		err := p.parseList(&c)
		return c, err
	default:
		return c, p.operatorError(name)
	}
	p.next()
	if !p.word {
		return c, p.errorf("a value")
	}
	c.values = []string{p.value}
	if c.op >= less {
		n, err := strconv.ParseFloat(p.value, 64)
		if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
			return c, p.errorf("a number")
		}
		c.number = n
	}
	p.next()
	return c, nil
}

// operatorError reports that name is not followed by an operator. name itself may have been meant as one.
func (p *parser) operatorError(name string) error {
	near := foreignOperators[strings.ToLower(p.token)]
	if near == "" && p.word {
		near = nearest.Name(p.value, []string{"in", "not in"})
	}
	if near == "" && p.word {
		near = nearest.Name(name, []string{"has", "lacks"})
	}
	if near == "" {
		return p.errorf(wantOperator)
	}
	return p.errorf(fmt.Sprintf("%s (did you mean %q?)", wantOperator, near))
}

func (p *parser) parseList(c *Constraint) error {
	if p.token != "(" {
		return p.errorf("( and a list of values")
	}
	for {
		p.next()
		if !p.word {
			return p.errorf("a value")
		}
		c.values = append(c.values, p.value)
		p.next()
		switch p.token {
		case ",":
		case ")":
			p.next()
			return nil
		default:
			return p.errorf(", or )")
		}
	}
}
