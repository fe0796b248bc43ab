//! Finds the programs that this process may run.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use rustix::fs::Access;

/// Returns each executable file called `name`, first those in `PATH` and then those in `more_directories`. The same
/// program can occur under several paths.
pub fn find_executables(name: &OsStr, more_directories: &[&str]) -> impl Iterator<Item = PathBuf> {
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let mut directories: Vec<PathBuf> = std::env::split_paths(&search_path).collect();
    directories.extend(more_directories.iter().map(PathBuf::from));
    directories.into_iter().map(move |directory| directory.join(name)).filter(|path| is_executable(path))
}

/// Whether `path` is a file that this user may execute. A shell skips all other files when it searches for a program.
pub(super) fn is_executable(path: &Path) -> bool {
    path.is_file() && rustix::fs::access(path, Access::EXEC_OK).is_ok()
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn only_executable_files_are_found_and_in_order() {
        const NAME: &str = "veritar-test-program";
        let root = tempfile::tempdir().unwrap();
        let directories = ["plain", "first", "nested", "second", "missing"].map(|name| root.path().join(name));
        let [plain, first, nested, second, _] = &directories;
        for (directory, mode) in [(plain, 0o644), (first, 0o755), (second, 0o700)] {
            fs::create_dir(directory).unwrap();
            fs::write(directory.join(NAME), "").unwrap();
            fs::set_permissions(directory.join(NAME), Permissions::from_mode(mode)).unwrap();
        }
        fs::create_dir_all(nested.join(NAME)).unwrap();

        let more_directories: Vec<&str> = directories.iter().map(|directory| directory.to_str().unwrap()).collect();
        let found: Vec<PathBuf> = find_executables(OsStr::new(NAME), &more_directories).collect();
        assert_eq!(found, [first.join(NAME), second.join(NAME)]);
    }
}
