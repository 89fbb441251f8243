package runtimes

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

// TestJavaScriptRecipes checks that the guide has the code and the versions that
// TestJavaScriptSchedulers and TestNestJSUnitTest run.
func TestJavaScriptRecipes(t *testing.T) {
	guide := markdown.Read(t, "../../../docs/guide/frameworks.md")
	samples := append(guide.Samples("js"), guide.Samples("ts")...)
	for path, framework := range map[string]string{
		"javascript/node-cron/app.mjs":         "node-cron",
		"javascript/nestjs/lockd.module.mts":   "@nestjs/schedule",
		"javascript/nestjs/report.service.mts": "@nestjs/schedule",
		"javascript/nestjs/report.spec.mts":    "@nestjs/schedule",
	} {
		code, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, samples, string(code))
		require.Contains(t, guide.Text(), framework+" "+readPins(t)[npm][framework])
	}
}
