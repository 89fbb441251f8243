//go:build !race

package fleet

const fleetsMax = 3
