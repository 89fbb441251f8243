<?php

// Shared code for the client programs; see ../doc_test.go for the output.

/**
 * Runs the action that the command line selects.
 *
 * $hold($key, $work) waits for a lock with a five-second TTL and calls $work while it is held.
 * $attempt($key) does not wait: it returns a lock with a five-minute TTL, or null if it is held.
 */
function run(array $arguments, callable $answers, callable $hold, callable $attempt): void
{
    [$scenario, $key] = $arguments;
    match ($scenario) {
        'answers' => $answers($key),
        'count' => count_up($hold, $key, $arguments[2], (int) $arguments[3]),
        'acquire' => acquire($attempt, $key, $arguments[2]),
    };
}

/** Prints what a caller sees: a value, or an error. */
function step(string $name, callable $call): void
{
    try {
        $seen = json_encode($call());
    } catch (Exception $error) {
        $seen = text_of($error);
    }
    echo "$name: $seen\n";
}

function text_of(Exception $error): string
{
    $text = rtrim(get_class($error) . ': ' . $error->getMessage(), ': ');
    return $error->getPrevious() ? $text . ' <- ' . text_of($error->getPrevious()) : $text;
}

/** Counts errors, and prints the first five distinct ones. */
class Errors
{
    public int $count = 0;
    private array $different = [];

    public function add(Exception $error): void
    {
        $this->count++;
        $text = text_of($error);
        if (!in_array($text, $this->different) && count($this->different) < 5) {
            $this->different[] = $text;
            fwrite(STDERR, "$text\n");
        }
    }
}

function count_up(callable $hold, string $key, string $file, int $times): void
{
    $done = 0;
    $errors = new Errors();
    while ($done < $times) {
        try {
            $hold($key, function () use ($file, &$done) {
                $number = (int) file_get_contents($file);
                usleep(1000); // so that a second holder would be noticed
                file_put_contents($file, $number + 1);
                $done++;
            });
        } catch (Exception $error) {
            $errors->add($error);
        }
    }
    echo "done=$done errors=$errors->count\n";
}

function acquire(callable $attempt, string $key, string $file): void
{
    $acquired = $refused = 0;
    $errors = new Errors();
    for ($i = 0; file_exists($file); $i++) {
        try {
            if ($lock = $attempt("$key-$i")) {
                $acquired++;
                $lock->release();
            } else {
                $refused++;
            }
        } catch (Exception $error) {
            $errors->add($error);
        }
        usleep(10_000);
        clearstatcache(); // PHP caches the file's existence
    }
    echo "acquired=$acquired refused=$refused errors=$errors->count\n";
}
