package cli

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// separators are those of CSV in different countries and programs. No column's name contains one.
	separators = ",;\t|"
	// resourcePrefix begins the names of the columns that size a run.
	resourcePrefix = "resources."
	byteOrderMark  = "\ufeff"
)

// readTable reads a table in CSV whose lines end with LF. It skips empty lines, and empty columns without a name.
// It also skips rows whose cells are all blank, and counts them.
func readTable(file, text string) (rows []eachRow, skipped int, _ error) {
	r := newTableReader(text)
	var columns []string
	for {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			return rows, skipped, nil
		}
		if err != nil {
			return nil, 0, err
		}
		line, _ := r.FieldPos(0)
		switch {
		case isBlank(strings.Join(cells, "")):
			if columns != nil {
				skipped++
			}
		case columns == nil:
			columns, err = columnNames(cells)
		case strings.HasPrefix(cells[0], byteOrderMark):
			err = errors.New("another file begins here: remove its header")
		default:
			row := eachRow{source: fmt.Sprintf("%s:%d", file, line)}
			row.values, err = valuesByColumn(columns, cells)
			rows = append(rows, row)
		}
		if err != nil {
			return nil, 0, fmt.Errorf("line %d: %w", line, err)
		}
	}
}

// separatorLine matches the line with which a file tells Excel its separator.
var separatorLine = lazyregexp.New(`^(?i)"?sep=.?"?[,;]*\n`)

// newTableReader returns a reader for the separator of the table's header.
func newTableReader(text string) *csv.Reader {
	text = separatorLine().ReplaceAllString(text, "\n") // the other lines keep their numbers
	r := csv.NewReader(strings.NewReader(text))
	r.FieldsPerRecord = -1
	for line := range strings.Lines(text) {
		if isBlank(strings.Trim(line, separators+"\" \n")) {
			continue
		}
		if at := strings.IndexAny(line, separators); at >= 0 {
			r.Comma = rune(line[at])
			r.TrimLeadingSpace = r.Comma != '\t' && strings.HasPrefix(line[at+1:], " ")
		}
		break
	}
	return r
}

// columnNames returns the names in a header in lower case, as all parameters and resources have them.
func columnNames(cells []string) (names []string, err error) {
	for i, cell := range cells {
		name := strings.ToLower(strings.TrimSpace(cell))
		if name != "" && slices.Contains(names, name) {
			return nil, fmt.Errorf("the header must name each parameter once, and column %d is %q again", i+1, name)
		}
		names = append(names, name)
	}
	return names, nil
}

// valuesByColumn returns the cells of a row. Spreadsheets may omit empty cells at its end, but so does a file that was
// cut off. So only those that give no parameter may be missing.
func valuesByColumn(columns, cells []string) (map[string]string, error) {
	values := make(map[string]string, len(columns))
	for i, cell := range cells {
		if i < len(columns) && columns[i] != "" {
			values[columns[i]] = cell
		} else if !isBlank(cell) {
			return nil, fmt.Errorf("column %d has a value, but no name in the header, which is the first row: "+
				"name its parameter, or put a value that contains the separator in double quotes", i+1)
		}
	}
	for _, name := range columns[min(len(cells), len(columns)):] {
		if name != "" && !strings.HasPrefix(name, resourcePrefix) {
			return nil, fmt.Errorf("it has only %s, and none for %s: add a separator for each empty cell",
				english.Count(len(cells), "cell"), name)
		}
	}
	return values, nil
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

var (
	decimalComma   = lazyregexp.New(`^\s*-?\d+,\d+\s*[A-Za-z]*\s*$`)
	thousandsComma = lazyregexp.New(`^\s*-?[1-9]\d{0,2},\d{3}\D*$`)
)

// withDecimalPoint turns 0,75 into 0.75. It leaves 1,500 alone, which is ambiguous, so that it is rejected.
func withDecimalPoint(number string) string {
	if !decimalComma().MatchString(number) || thousandsComma().MatchString(number) {
		return number
	}
	return strings.Replace(number, ",", ".", 1)
}
