package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestEach_ReadsATableHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"plain":                    "model,resources.cpus\nspam,0.75\n007,\n",
		"blank rows":               ",\nmodel,resources.cpus\nspam,0.75\n  \n007,\n,\n\"\",\"\"\n",
		"trailing separators":      "model,resources.cpus,\nspam,0.75,\n007,,,\n",
		"omitted resources":        "model,resources.cpus\nspam,0.75\n007",
		"capitals":                 "Model,Resources.CPUs\nspam,0.75\n007,\n",
		"CR":                       "model,resources.cpus\rspam,0.75\r007,\r",
		"decimal comma":            "\ufeffmodel;resources.cpus\r\nspam;0,75\r\n007;\r\n;\r\n",
		"Excel's separator line":   "sep=;\r\nmodel;resources.cpus\r\nspam;0.75\r\n007;\r\n",
		"an empty first column":    "\tmodel\tresources.cpus\n\tspam\t0.75\n\t007\t\n",
		"a space after each comma": "resources.cpus, model\n0.75, spam\n, \"007\"\n",
	} {
		rows, err := readEach("-", text)
		require.NoError(t, err, name)
		var runs []string
		for _, row := range rows {
			run, err := row.newRun(api.NewRun{})
			require.NoError(t, err, name)
			require.Len(t, run.Parameters, 1, name)
			runs = append(runs, run.Parameters["model"]+" "+run.Resources.String())
		}
		require.Equal(t, []string{"spam cpus=0.75", "007 "}, runs, name)
	}
	rows, err := readEach("model=-", "a\rb\r")
	require.NoError(t, err)
	require.Equal(t, []eachRow{
		{values: map[string]string{"model": "a"}, file: "stdin", line: 1},
		{values: map[string]string{"model": "b"}, file: "stdin", line: 2},
	}, rows)
}

// readEach returns the rows of a file for a job with the parameters customer, region and the float amount.
func readEach(arg, text string, accepted ...int) ([]eachRow, error) {
	table, err := loadEach(arg, strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	table.parameters = map[string]api.Parameter{"customer": {}, "region": {}, "amount": {Type: api.ParameterFloat}}
	table.accepted = accepted
	err = table.parse()
	return table.rows, err
}

// linesOfRows turns each slash into the end of a line.
func linesOfRows(text string) string { return strings.ReplaceAll(text, "/", "\n") + "\n" }

func columnOf(rows []eachRow, name string) (values []string) {
	for _, row := range rows {
		values = append(values, row.values[name])
	}
	return values
}

func TestEach_RejectsAnAmbiguousTable(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a,b/1,2/3":       `line 3, "3": it has only 1 cell, and none for b`,
		"a/0,75":          `line 2, "0,75": column 2 has a value, but no name in the header`,
		"March/a,b/1,2":   `the header is line 1, "March"`,
		"sep=,/a,A/1,2":   `line 2, "a,A": the header must name each parameter once, and column 2 is "a" again`,
		"a/1/\ufeffb/2":   `line 3, "b": another file begins here`,
		"a,b/1,2/b,a/3,4": `line 3, "b,a": another file begins here`,
		"a,b/,":           "the file describes no runs",
		"":                "the file describes no runs",
	} {
		_, err := readEach("-", linesOfRows(text))
		require.ErrorContains(t, err, want)
	}
	_, err := readEach("-", strings.Repeat(",", maxLineSize+1))
	require.ErrorContains(t, err, "is longer than 1 MiB")
}

func TestEach_SkipsRepeatedHeaders(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ arg, text string }{
		{"-", "customer,region/North,eu/Customer, region,/Lake,us"},
		{"-", "\ufeff\"customer\";\"region\"/North;eu/\ufeff\"customer\";\"region\"/Lake;us"},
		{"-", "sep=;/customer;region/North;eu/sep=;/customer;region/Lake;us"},
		{"customer=-", "Customer/North/\ufeffcustomer/Lake"},
	} {
		rows, err := readEach(c.arg, linesOfRows(c.text))
		require.NoError(t, err, c.text)
		require.Equal(t, []string{"North", "Lake"}, columnOf(rows, "customer"), c.text)
	}
	rows, err := readEach("customer=-", linesOfRows("customer/North"), 1)
	require.NoError(t, err)
	require.Equal(t, []string{"customer", "North"}, columnOf(rows, "customer"))
}

func TestEach_QuotesDoubtfulRowsUntilTheyAreAccepted(t *testing.T) {
	t.Parallel()
	const title, totals, number = "it looks like a title", "it looks like a row of totals", "is ambiguous for"
	for _, c := range []struct {
		text string
		line int
		want string
		runs int
	}{
		{"Invoices, March;/customer;amount/North;1", 1, title, 1},
		{"Invoices,/,/customer,amount/North,1", 1, title, 1},
		{"Invoices//Customer/North", 1, title, 1},
		{"customer,amount/North,10/Lake,20/Total,30", 4, totals, 3},
		{"customer,amount/North,10/TOTAL:,9.99", 3, totals, 2},
		{"customer,amount/North,10/Lake,20/,/Grand Total,30/Hill,1", 5, totals, 4},
		{"customer,amount/North,10/Lake,20/,30", 4, totals, 3},
		{"customer,amount/7,0.1/8,0.2/,0.3", 4, totals, 3},
		{"customer,amount/Total,30/North,10/Lake,20", 2, totals, 3},
		{"customer,amount/North,10/Lake,20/East total,30/Hill,5", 4, totals, 4},
		{"customer;amount/North;10,5/Lake;20/Hill;1,25/Yhteensä;31,75", 5, totals, 4},
		{"customer,amount/North,10/Total,10/customer,amount/Lake,20", 3, totals, 3},
		{`customer,amount/North,1200.25/Lake,2000.5/,"3,200.75"`, 4, totals, 3},
		{"customer;amount/North;1200,25/Lake;2000,5/;3.200,75 €", 4, totals, 3},
		{"customer,amount/North,10/Lake,22/Sum,$32", 4, totals, 3},
		{"customer,amount/North,10/Lake,22/Total (2 customers),", 4, totals, 3},
		{"customer,amount/North,2.01/Lake,4.02/Total amount,6.04", 4, totals, 3},
		{"customer,amount/North,1/April,/customer,amount/Lake,2", 3, title, 2},
		{"customer;amount/North;0,75/Lake;1.500", 3, "1.500 is ambiguous for amount: write 1500", 2},
		{"customer;amount/North;20/Lake;1.500", 3, number, 2},
		{"customer,amount/North,\"1,500\"", 2, number, 1},
		{"resources.cpus\tresources.memory/0,5\t1.500MiB", 2, number, 1},
	} {
		_, err := readEach("-", linesOfRows(c.text))
		row := strings.Split(c.text, "/")[c.line-1]
		require.ErrorContains(t, err, fmt.Sprintf("line %d, %q: ", c.line, row), c.text)
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, err, fmt.Sprint("--accept-row ", c.line))
		rows, err := readEach("-", linesOfRows(c.text), c.line)
		require.NoError(t, err, c.text)
		require.Len(t, rows, c.runs, c.text)
	}
}

func TestEach_HasNoDoubtsAboutOrdinaryData(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"customer,amount/North,10/Lake,20/Hill,30",
		"customer,amount/a,100/b,200/c,300/d,600",
		"customer,amount/a,64/b,64/c,128/d,256",
		"amount/1/2/3",
		"customer,amount/North,10/Total,70/Lake,20",
		"customer,amount/North,10/Lake,20/Total Wine,5",
		"customer,amount/Total,5",
		"customer,amount,region/North,1,eu/Lake,2,us/Hill,3,",
		"customer,region/North,eu/Lake,all",
		"customer,region/customer,eu/Lake,region",
		"customer,amount/North,1.500/Lake,2.250",
		"customer;amount/North;0.75/Lake;1.500",
		"customer;region/0,75;1.500/1,500;eu",
	} {
		rows, err := readEach("-", linesOfRows(text))
		require.NoError(t, err, text)
		require.Len(t, rows, strings.Count(text, "/"), text)
	}
	rows, err := readEach("customer=-", linesOfRows("North/Lake/customer/sum"))
	require.NoError(t, err)
	require.Len(t, rows, 4, "a list without a header has none further down")
}

func TestEach_QuotesTheTitleOfAList(t *testing.T) {
	t.Parallel()
	text := linesOfRows("March/customer/North")
	_, err := readEach("customer=-", text)
	require.ErrorContains(t, err, `line 1, "March": it looks like a title`)
	rows, err := readEach("customer=-", text, 1)
	require.NoError(t, err)
	require.Equal(t, []string{"North"}, columnOf(rows, "customer"))
}

func TestEach_ChangesOnlyTheCommasOfFloats(t *testing.T) {
	t.Parallel()
	rows, err := readEach("-", linesOfRows("amount;region/0,75;1,2/1,500;3"), 3)
	require.NoError(t, err)
	require.Equal(t, []string{"0.75", "1.500"}, columnOf(rows, "amount"))
	require.Equal(t, []string{"1,2", "3"}, columnOf(rows, "region"))
}
