package userregexp

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// MaxTotal limits the different expressions of one request together. Each counts with its Size or the cost of parsing
// it, whichever is more, and a slow one also with the cost of matching.
const MaxTotal = 200_000

// Costs of parsing, relative to an ordinary character.
const (
	unicodeClassCost = 200 // \pL has hundreds of ranges
	foldedPerCost    = 10  // characters of a range that ignores case
)

// ErrTotal is the error for the expression that exceeds MaxTotal, and for all new ones after it.
var ErrTotal = fmt.Errorf("the different regular expressions of the request have more than %d characters and "+
	`operators together, where \p, wide ranges after (?i), and each of many *, + and ? count as hundreds: `+
	"simplify them, or use the same one in more places", MaxTotal)

// Budget compiles the expressions of one request, each once. The zero value is ready to use.
type Budget struct {
	compiled map[string]*Regexp
	spent    int
}

// Compile compiles an expression with a Size of up to maxSize. It charges for parsing before it starts.
func (b *Budget) Compile(text string, maxSize int) (*Regexp, error) {
	if r := b.compiled[text]; r != nil && r.Size <= maxSize {
		return r, nil
	}
	cost := parseCost(text)
	b.spent += cost
	if b.spent > MaxTotal {
		return nil, ErrTotal
	}
	r, err := Compile(text, maxSize)
	if err != nil {
		return nil, err
	}
	b.spent += max(0, r.Size-cost)
	if r.IsSlow() {
		b.spent += r.branches * branchCost
	}
	if b.spent > MaxTotal {
		return nil, ErrTotal
	}
	if b.compiled == nil {
		b.compiled = map[string]*Regexp{}
	}
	b.compiled[text] = r
	return r, nil
}

var ignoresCase = lazyregexp.New(`\(\?[msU]*i`)

// parseCost returns an upper bound: it takes each hyphen for a range that starts right after ASCII.
func parseCost(text string) int {
	cost := len(text) + unicodeClassCost*(strings.Count(text, `\p`)+strings.Count(text, `\P`))
	if cost > MaxTotal || !ignoresCase().MatchString(text) {
		return cost
	}
	lastWithCase := rune(unicode.CaseRanges[len(unicode.CaseRanges)-1].Hi)
	for _, rest := range strings.Split(text, "-")[1:] {
		cost += int(max(0, min(firstRune(rest), lastWithCase)-unicode.MaxASCII)) / foldedPerCost
	}
	return cost
}

// firstRune returns the first character of a text, which may be written as \x{…}. Other escapes stand for small ones.
func firstRune(text string) rune {
	if rest, ok := strings.CutPrefix(text, `\x{`); ok {
		digits, _, _ := strings.Cut(rest, "}")
		n, _ := strconv.ParseUint(digits, 16, 21) // the parser rejects it too
		return rune(n)
	}
	if text == "" {
		return 0
	}
	r, _ := utf8.DecodeRuneInString(text)
	return r
}
