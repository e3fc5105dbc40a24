package cli

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// separators are those of CSV in different countries and programs. No column's name contains one.
	separators = ",;\t|"
	// resourcePrefix begins the names of the columns that size a run.
	resourcePrefix = "resources."
	byteOrderMark  = "\ufeff"
	// maxColumns is the most named columns, which is more than the parameters and resources of any job.
	maxColumns = 200
	// maxLineSize bounds the memory for the cells of a line. It is more than the input of any run.
	maxLineSize = 1 << 20
	// maxTitleLines is how far down a header is looked for.
	maxTitleLines = 20
)

// eachTable is the file of --each: a table in CSV, or a list with a value on each line.
type eachTable struct {
	file     string
	listName string // the parameter of a list; "" for a table
	text     string // its lines end with LF

	parameters map[string]api.Parameter // of the job; nil if they are not known
	accepted   []int                    // the lines of --accept-row

	// Set by parse.
	separator    rune
	columns      []string // those with a name
	rows         []eachRow
	emptyRows    int
	extraHeaders []int // their lines
	isAtGap      bool  // an empty row or a header has come since the last row
}

// parse finds the rows, or returns an error about the first that may be no data.
func (t *eachTable) parse() error {
	read := t.readTable
	if t.listName != "" {
		read = t.readList
	}
	if err := read(); err != nil {
		return err
	}
	if len(t.rows) == 0 {
		return errors.New("the file describes no runs")
	}
	if err := t.rejectTotals(); err != nil {
		return err
	}
	return t.normalizeNumbers()
}

func (t *eachTable) isAccepted(line int) bool { return slices.Contains(t.accepted, line) }

// quote returns a line for a message.
func (t *eachTable) quote(line int) string {
	for text := range strings.Lines(t.text) {
		if line--; line == 0 {
			return fmt.Sprintf("%q", strict.Shorten(strings.Trim(text, "\n"+byteOrderMark)))
		}
	}
	return `""`
}

func (t *eachTable) errorAt(line int, err error) error {
	return fmt.Errorf("line %d, %s: %w", line, t.quote(line), err)
}

func (t *eachTable) addRow(line int, values map[string]string) error {
	if len(t.rows)+len(t.extraHeaders) >= maxEachRows {
		return errTooManyRows
	}
	t.rows = append(t.rows, eachRow{values: values, file: t.file, line: line, followsGap: t.isAtGap})
	t.isAtGap = false
	return nil
}

func (t *eachTable) skipHeader(line int) {
	t.extraHeaders = append(t.extraHeaders, line)
	t.isAtGap = true
}

func (t *eachTable) titleError(title, header int) error {
	return t.errorAt(title, fmt.Errorf("it looks like a title above the header in line %d: "+
		"remove it, or pass --accept-row %d to accept it as a title", header, title))
}

// takeAsTitle drops the last row, which is the title of the header in a line. It fails unless the user has said so.
func (t *eachTable) takeAsTitle(header int) error {
	last := len(t.rows) - 1
	if title := t.rows[last].line; !t.isAccepted(title) {
		return t.titleError(title, header)
	}
	t.rows = t.rows[:last]
	return nil
}

// endsWithLoneCell reports whether the last row has only one value, and the row before it has more.
func (t *eachTable) endsWithLoneCell() bool {
	filled := func(row eachRow) int {
		return len(slices.DeleteFunc(slices.Collect(maps.Values(row.values)), isBlank))
	}
	n := len(t.rows)
	return n >= 2 && filled(t.rows[n-1]) == 1 && filled(t.rows[n-2]) > 1
}

// readList reads a list. If it begins with the name of its parameter, as an exported column does, that is a header.
func (t *eachTable) readList() error {
	t.columns = []string{t.listName}
	line := 0
	for value := range strings.SplitSeq(t.text, "\n") {
		line++
		value = strings.TrimPrefix(value, byteOrderMark)
		mayBeHeader := len(t.rows) == 0 || len(t.extraHeaders) > 0
		switch {
		case isBlank(value):
			t.isAtGap = true
		case mayBeHeader && columnName(value) == t.listName && !t.isAccepted(line):
			t.skipHeader(line)
		case len(t.rows) == 1 && columnName(value) == t.listName && !t.isAccepted(line):
			if err := t.takeAsTitle(line); err != nil {
				return err
			}
			t.skipHeader(line)
		default:
			if err := t.addRow(line, map[string]string{t.listName: value}); err != nil {
				return err
			}
		}
	}
	return nil
}

// readTable reads a table. It skips empty lines, empty columns without a name, rows whose cells are all blank, and
// repetitions of the header.
func (t *eachTable) readTable() error {
	for line := range strings.Lines(t.text) {
		if len(line) > maxLineSize {
			return fmt.Errorf("the line %q is longer than %d MiB, which is too much for a run", strict.Shorten(line),
				maxLineSize>>20)
		}
	}
	text, headerLine, err := t.fromHeader()
	if err != nil {
		return err
	}
	joints := linesWithByteOrderMark(text)
	r := newTableReader(strings.ReplaceAll(text, "\n"+byteOrderMark, "\n"))
	t.separator = r.Comma
	var header []string
	for {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if invalid, ok := errors.AsType[*csv.ParseError](err); ok {
			return t.errorAt(invalid.StartLine, invalid.Err)
		} else if err != nil {
			return err
		}
		line, _ := r.FieldPos(0)
		switch {
		case isBlank(strings.Join(cells, "")):
			t.emptyRows++
			t.isAtGap = true
		case header == nil:
			header, err = t.setColumns(cells)
		case isSameHeader(header, cells) && !t.isAccepted(line):
			if t.endsWithLoneCell() {
				if err := t.takeAsTitle(line); err != nil {
					return err
				}
			}
			t.skipHeader(line)
		case (joints[line] || t.hasOnlyColumnNames(cells)) && !t.isAccepted(line):
			err = fmt.Errorf("another file begins here, with another header than line %d: give both the same "+
				"columns, or pass --accept-row %d to start a run for it", headerLine, line)
		default:
			var values map[string]string
			if values, err = valuesByColumn(header, cells); err != nil {
				err = fmt.Errorf("%w; the header is line %d, %s", err, headerLine, t.quote(headerLine))
			} else if err := t.addRow(line, values); err != nil {
				return err
			}
		}
		if err != nil {
			return t.errorAt(line, err)
		}
	}
}

// separatorLine matches the line with which a file tells Excel its separator.
var separatorLine = lazyregexp.New(`(?im)^\x{feff}?"?sep=.?"?[,;]*$`)

// fromHeader returns the text with empty lines in place of those above the header, and the header's line. That is the
// first line with cells, unless it names no parameter of the job and a later one does: it is then a title.
func (t *eachTable) fromHeader() (text string, headerLine int, err error) {
	text = separatorLine().ReplaceAllString(t.text, "")
	var titles []int
	line, offset, firstOffset := 0, 0, 0
	fromLine := func(line, offset int) string { return strings.Repeat("\n", line-1) + text[offset:] }
	for content := range strings.Lines(text) {
		line++
		if t.isHeader(content) {
			for _, title := range titles {
				if !t.isAccepted(title) {
					return "", 0, t.titleError(title, line)
				}
			}
			return fromLine(line, offset), line, nil
		}
		if hasCells := !isBlank(strings.Trim(content, separators+"\" \n")); hasCells {
			if titles = append(titles, line); len(titles) == 1 {
				firstOffset = offset
			}
		}
		if offset += len(content); len(titles) > maxTitleLines {
			break
		}
	}
	if len(titles) == 0 {
		return "", 0, nil
	}
	return fromLine(titles[0], firstOffset), titles[0], nil // the scheduler says what is wrong with its names
}

// isHeader reports whether more than half of the cells of a line name parameters of the job, or resources. A header
// with a misspelled name is still one.
func (t *eachTable) isHeader(line string) bool {
	known, unknown := 0, 0
	for cell := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		name := columnName(strings.Trim(cell, "\" \n"))
		if _, isParameter := t.parameters[name]; isParameter || strings.HasPrefix(name, resourcePrefix) {
			known++
		} else if name != "" {
			unknown++
		}
	}
	return known > unknown
}

// linesWithByteOrderMark returns the lines at which joined files begin.
func linesWithByteOrderMark(text string) map[int]bool {
	found, line := map[int]bool{}, 0
	for content := range strings.Lines(text) {
		if line++; strings.HasPrefix(content, byteOrderMark) {
			found[line] = true
		}
	}
	return found
}

// newTableReader returns a reader for the separator of the table's header, which is its first line that is not empty.
func newTableReader(text string) *csv.Reader {
	r := csv.NewReader(strings.NewReader(text))
	r.FieldsPerRecord = -1
	header, _, _ := strings.Cut(strings.TrimLeft(text, "\n"), "\n")
	if at := strings.IndexAny(header, separators); at >= 0 {
		r.Comma = rune(header[at])
		r.TrimLeadingSpace = r.Comma != '\t' && strings.HasPrefix(header[at+1:], " ")
	}
	return r
}

// columnName returns a cell of a header in lower case, as all parameters and resources have their names.
func columnName(cell string) string { return strings.ToLower(strings.TrimSpace(cell)) }

// columnNames returns the names in a header, without empty ones at its end.
func columnNames(cells []string) []string {
	for len(cells) > 0 && isBlank(cells[len(cells)-1]) {
		cells = cells[:len(cells)-1]
	}
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = columnName(cell)
	}
	return names
}

// setColumns takes the cells of the header, and returns the name of each column, which may be empty.
func (t *eachTable) setColumns(cells []string) (header []string, err error) {
	header = columnNames(cells)
	for i, name := range header {
		switch {
		case name == "":
		case slices.Contains(t.columns, name):
			return nil, fmt.Errorf("the header must name each parameter once, and column %d is %q again", i+1, name)
		case len(t.columns) == maxColumns:
			return nil, fmt.Errorf("the header has more than %d columns: keep only the job's parameters", maxColumns)
		default:
			t.columns = append(t.columns, name)
		}
	}
	return header, nil
}

func isSameHeader(header, cells []string) bool { return slices.Equal(header, columnNames(cells)) }

// hasOnlyColumnNames reports whether a row is the header in another order.
func (t *eachTable) hasOnlyColumnNames(cells []string) bool {
	names := slices.DeleteFunc(columnNames(cells), isBlank)
	isMissing := func(column string) bool { return !slices.Contains(names, column) }
	return len(names) == len(t.columns) && !slices.ContainsFunc(t.columns, isMissing)
}

// valuesByColumn returns the cells of a row. Spreadsheets may omit empty cells at its end, but so does a file that was
// cut off. So only those that give no parameter may be missing.
func valuesByColumn(columns, cells []string) (map[string]string, error) {
	values := map[string]string{}
	for i, cell := range cells {
		if i < len(columns) && columns[i] != "" {
			values[columns[i]] = cell
		} else if !isBlank(cell) {
			return nil, fmt.Errorf("column %d has a value, but no name in the header: "+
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
