package steps

import "fmt"

// DowngradeWarning is for a spec that looks like no new version, but returns an instance's volumes to an earlier one.
func DowngradeWarning(current uint32, instance int, openedBy uint32) string {
	return fmt.Sprintf("this starts the version of deploy %d on the volumes of instance %d, which deploy %d has "+
		"opened: the older version may be unable to read their data", current, instance, openedBy)
}
