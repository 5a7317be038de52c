function __carillonctl_candidates
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    string match -q -- '*=*' "$current"; and return 1
    $words[1] --completion-bash $words[2..] "$current" 2>/dev/null | string match -r '.+'
end
# Without candidates, fish completes file names.
complete -c carillonctl -c amtool -n '__carillonctl_candidates >/dev/null' -f -a '(__carillonctl_candidates)'
