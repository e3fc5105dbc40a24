package cli

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// A sheet has rows and numbers that people read differently than a program would. Each gets an error, unless the user
// accepts its row: a wrong run cannot be taken back.

var (
	decimalComma = lazyregexp.New(`^\s*-?\d+,\d+\s*[A-Za-z]*\s*$`)
	decimalPoint = lazyregexp.New(`^\s*-?\d*\.\d+\s*[A-Za-z]*\s*$`)
	// thousands matches a number whose only separator may group its digits.
	thousands = lazyregexp.New(`^\s*-?[1-9]\d{0,2}[.,]\d{3}\s*[A-Za-z]*\s*$`)
)

// withDecimalPoint turns 0,75 into 0.75.
func withDecimalPoint(number string) string {
	if !decimalComma().MatchString(number) {
		return number
	}
	return strings.Replace(number, ",", ".", 1)
}

// hasFractions reports whether a column is a resource or a float parameter. Other values stay as they are.
func (t *eachTable) hasFractions(column string) bool {
	return strings.HasPrefix(column, resourcePrefix) || t.parameters[column].Type == api.ParameterFloat
}

// mayGroupWithPoints reports whether 1.500 may mean 1500: the table has decimal commas, or the semicolons that come
// with them and no number that says otherwise.
func (t *eachTable) mayGroupWithPoints() bool {
	hasDecimalPoints := false
	for _, row := range t.rows {
		for column, value := range row.values {
			if !t.hasFractions(column) || thousands().MatchString(value) {
				continue
			}
			if decimalComma().MatchString(value) {
				return true
			}
			hasDecimalPoints = hasDecimalPoints || decimalPoint().MatchString(value)
		}
	}
	return t.separator == ';' && !hasDecimalPoints
}

// normalizeNumbers rejects ambiguous numbers, and replaces decimal commas.
func (t *eachTable) normalizeNumbers() error {
	arePointsAmbiguous := t.mayGroupWithPoints()
	for _, row := range t.rows {
		for _, column := range t.columns {
			value, ok := row.values[column]
			if !ok || !t.hasFractions(column) {
				continue
			}
			isAmbiguous := thousands().MatchString(value) && (arePointsAmbiguous || strings.Contains(value, ","))
			if isAmbiguous && !t.isAccepted(row.line) {
				return t.errorAt(row.line, ambiguousNumber(column, value, row.line))
			}
			row.values[column] = withDecimalPoint(value)
		}
	}
	return nil
}

func ambiguousNumber(column, value string, line int) error {
	value = strings.TrimSpace(value)
	whole := strings.NewReplacer(",", "", ".", "").Replace(value)
	return fmt.Errorf("%s is ambiguous for %s: write %s if you mean that, or pass --accept-row %d to read it as a "+
		"decimal fraction", value, column, whole, line)
}

// totalWords are the labels that spreadsheets in widespread languages give to a row of totals.
const totalWords = `(totals?|totale|totaal|totalt|gesamt|gesamtsumme|summe|итого|合計|合计|总计)`

var (
	// sureTotalLabel matches what no ordinary value is.
	sureTotalLabel = lazyregexp.New(
		`(?i)^(grand totals?|sub[ -]?totals?|gesamtergebnis|zwischensumme|total g[eé]n[eé]ral)\s*:?$`)
	totalLabel = lazyregexp.New(`(?i)^` + totalWords + `\s*:?$`)
	// vagueTotalLabel also matches names, such as Total Wine.
	vagueTotalLabel = lazyregexp.New(`(?i)(^|\s)(` + totalWords + `|sum|all|overall)(\s|:|$)`)
)

// columnSum adds up the numbers in a column.
type columnSum struct {
	sum     float64
	terms   int // that are not zero
	last    float64
	repeats bool // two neighboring terms are equal, as in 1, 1, 2, 4
}

func (s *columnSum) add(n float64) {
	if n == 0 {
		return
	}
	s.repeats = s.repeats || n == s.last
	s.sum += n
	s.terms++
	s.last = n
}

// groupedDigits matches a number whose digits are grouped by commas, or by points or spaces.
var groupedDigits = lazyregexp.New(`^-?\d{1,3}(?:(?:,\d{3})+(\.\d+)?|(?:[. \x{a0}\x{202f}]\d{3})+(,\d+))$`)

// parseNumber reads a cell as a sheet shows a number, with a currency sign or grouped digits.
func parseNumber(cell string) (n float64, ok bool) {
	cell = strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Sc, r) })
	if match := groupedDigits().FindStringSubmatch(cell); match != nil {
		fraction := match[1] + match[2]
		cell = strings.Map(withoutGrouping, strings.TrimSuffix(cell, fraction)) + fraction
	}
	n, err := strconv.ParseFloat(withDecimalPoint(cell), 64)
	return n, err == nil && !math.IsInf(n, 0) && !math.IsNaN(n)
}

func withoutGrouping(r rune) rune {
	if r == '-' || unicode.IsDigit(r) {
		return r
	}
	return -1
}

// isRoundedSum reports whether a number may be the sum of amounts that are shown rounded to hundredths.
func isRoundedSum(n float64, of columnSum) bool {
	return of.terms >= 2 && math.Abs(n-of.sum) <= 0.005*float64(of.terms+1)
}

func isNearly(a, b float64) bool { return math.Abs(a-b) <= 1e-9*math.Abs(a) }

func (t *eachTable) addUp(sums []columnSum, row eachRow) {
	for i, column := range t.columns {
		if n, ok := parseNumber(row.values[column]); ok {
			sums[i].add(n)
		}
	}
}

// rejectTotals rejects the first row that seems to add up others.
func (t *eachTable) rejectTotals() error {
	if len(t.rows) < 2 {
		return nil
	}
	above, all := make([]columnSum, len(t.columns)), make([]columnSum, len(t.columns))
	for _, row := range t.rows {
		t.addUp(all, row)
	}
	for i, row := range t.rows {
		isLast := i == len(t.rows)-1 || t.rows[i+1].followsGap
		if t.looksLikeTotals(row, isLast, above, all) && !t.isAccepted(row.line) {
			return t.errorAt(row.line, fmt.Errorf("it looks like a row of totals: remove it, or pass --accept-row %d "+
				"to start a run for it", row.line))
		}
		t.addUp(above, row)
	}
	return nil
}

// looksLikeTotals weighs a row's label, its place and its numbers. None of them is enough alone: a customer may be
// named Total, and 10, 20, 30 is ordinary data. isLast means that the row ends the table, or a part of it.
func (t *eachTable) looksLikeTotals(row eachRow, isLast bool, above, all []columnSum) bool {
	var label string // its first text
	var sumsAbove, roughlySumsAbove, sumsOthers, isNoCoincidence, lacksNumber bool
	for i, column := range t.columns {
		cell := strings.TrimSpace(row.values[column])
		n, isNumber := parseNumber(cell)
		if !isNumber && label == "" {
			label = cell
		}
		lacksNumber = lacksNumber || cell == "" && above[i].terms >= 2
		if n == 0 || !isNumber {
			continue
		}
		isSum := above[i].terms >= 2 && isNearly(n, above[i].sum)
		sumsAbove = sumsAbove || isSum
		roughlySumsAbove = roughlySumsAbove || isRoundedSum(n, above[i])
		sumsOthers = sumsOthers || all[i].terms >= 3 && isNearly(2*n, all[i].sum)
		isNoCoincidence = isNoCoincidence || isSum && isUnlikelySum(cell, above[i])
	}
	switch {
	case sureTotalLabel().MatchString(label):
		return true
	case totalLabel().MatchString(label):
		return isLast || sumsAbove || sumsOthers
	case vagueTotalLabel().MatchString(label) && isLast:
		return roughlySumsAbove || lacksNumber
	case !sumsAbove:
		return false
	}
	hasNoLabel := label == "" && isBlank(row.values[t.firstParameter()])
	isSuspiciousEnd := isLast && (hasNoLabel || isNoCoincidence)
	return vagueTotalLabel().MatchString(label) || isSuspiciousEnd
}

// isUnlikelySum reports whether ordinary data would hardly ever equal a sum, as round numbers and short series do.
func isUnlikelySum(cell string, of columnSum) bool {
	const minTerms, minDigits = 3, 3
	digits := strings.Trim(strings.NewReplacer(",", "", ".", "", "-", "").Replace(cell), "0")
	return of.terms >= minTerms && !of.repeats && len(digits) >= minDigits
}

// firstParameter returns the first column that is not for a resource, or the first column.
func (t *eachTable) firstParameter() string {
	isParameter := func(column string) bool { return !strings.HasPrefix(column, resourcePrefix) }
	return t.columns[max(slices.IndexFunc(t.columns, isParameter), 0)]
}
