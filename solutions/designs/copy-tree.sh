# Sourced by the scripts that apply patches. It changes into a fresh copy of the tree, and sets `output` to the
# path of a scratch file.
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
base=$PWD/target/designs
output=$base/output
mkdir -p "$base"
exec 9>"$base/lock"
flock --nonblock 9 || { echo "another run is using $base; wait for it, then try again"; exit 1; }
rm -rf "$base/ws"
mkdir "$base/ws"
git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents --target-directory="$base/ws"
cd "$base/ws"
# The copy needs its own target directory, because Cargo would mistake its crates for the original ones.
export CARGO_TARGET_DIR=$base/target SIMNET_KEPT=0 SIMNET_COVERAGE=optional
# Inside a repository, `git apply` would silently skip paths outside the current directory.
export GIT_CEILING_DIRECTORIES=$base
