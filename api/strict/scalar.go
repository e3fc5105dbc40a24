package strict

import (
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var (
	wholeNumber = lazyregexp.New(`^(-?(?:0|[1-9][0-9]*))(?:\.0+)?$`)
	anyNumber   = lazyregexp.New(`^[-+]?[0-9]*\.?[0-9]+([eE][-+]?[0-9]+)?$`)
)

// Whole returns the whole number in n, in the syntax of strconv. It accepts quoted numbers, which
// templates produce, and 3.0, which spreadsheets and JavaScript produce.
func (n *Node) Whole() (text string, ok bool) {
	if n.Kind != Number && n.Kind != String {
		return "", false
	}
	parts := wholeNumber().FindStringSubmatch(strings.TrimSpace(n.Text))
	if parts == nil {
		return "", false
	}
	return parts[1], true
}

// Number returns the number in n, which may be quoted.
func (n *Node) Number() (text string, ok bool) {
	text = strings.TrimSpace(n.Text)
	return text, (n.Kind == Number || n.Kind == String) && anyNumber().MatchString(text)
}

// Truth returns the boolean in n, which may be quoted. ok is false if n is neither true nor false.
func (n *Node) Truth() (value, ok bool) {
	if n.Kind != Bool && n.Kind != String {
		return false, false
	}
	switch text := strings.ToLower(strings.TrimSpace(n.Text)); text {
	case "true", "false":
		return text == "true", true
	}
	return false, false
}
